name: Prepare the container
description: Restores the caches, and installs the brokers, the other languages, Terraform, OpenTofu and micromamba.

inputs:
  cache:
    description: The job's name in the key of its cache.
    required: true
  packages:
    description: Further Debian packages.
    default: ""

runs:
  using: composite
  steps:
    - id: week
      shell: bash
      run: |
        echo "number=$(date -u +%G-%V)" >>"$GITHUB_OUTPUT"
        sh internal/testkit/rmqtest/scripts/apt-install.sh zstd # the cache would otherwise use gzip
    # A cache never changes. A new one each week keeps the compiled packages recent, within the repository's quota.
    - uses: actions/cache@v4
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/redeliver
        key: ${{ inputs.cache }}-${{ hashFiles('**/go.sum', 'tools/newest.sum') }}-${{ steps.week.outputs.number }}
        restore-keys: ${{ inputs.cache }}-
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    # It installs Python, Redis 8, Valkey, moto and a Terraform with queries and actions.
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-version: 2.9.0-0
        init-shell: none
    # The builds of actions/setup-python are for Ubuntu, and the container is Debian.
    - shell: bash
      run: |
        micromamba create -y -q -p /opt/python -c conda-forge "python=$(cat .python-version)"
        echo /opt/python/bin >>"$GITHUB_PATH"
    - shell: bash
      env:
        PACKAGES: ${{ inputs.packages }}
      run: bash .ci/prepare $PACKAGES
    - uses: hashicorp/setup-terraform@v3
      with:
        terraform_version: 1.11.4
        terraform_wrapper: false
    - uses: opentofu/setup-opentofu@v1
      with:
        tofu_version: 1.13.15
        tofu_wrapper: false
