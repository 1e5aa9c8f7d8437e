name: Full tests

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  full:
    name: ${{ matrix.command }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        command:
          - make test-long VERSIONS=3.10
          - make test-long VERSIONS=4.0
          - make test-long VERSIONS=4.3
          - make test-kafka REDELIVER_TEST_FULL=1
          - make soak TIME=15m
    container:
      image: golang:1.26-bookworm
      # The tests run newer RabbitMQ versions in a chroot with its own mount namespace.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          sh internal/testkit/rmqtest/scripts/apt-install.sh unzip gnupg rabbitmq-server redis-server nginx nodejs npm \
            default-jdk-headless python3-venv debootstrap chromium prometheus maven iproute2
      - uses: hashicorp/setup-terraform@v3
        with:
          terraform_wrapper: false
      - uses: opentofu/setup-opentofu@v1
        with:
          tofu_wrapper: false
      - run: ${{ matrix.command }}
