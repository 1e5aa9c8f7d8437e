name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 5 * * 1" # finds a new amqp091-go that breaks the decoder
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.command }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        command: [bash .ci/run, make test-install, make test-amqp, make test-clients, make test-image]
    container:
      image: golang:1.26-bookworm
      # The tests run newer RabbitMQ versions in a chroot with its own mount namespace.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # make lint compares with an earlier commit
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          sh internal/testkit/rmqtest/scripts/apt-install.sh unzip gnupg rabbitmq-server redis-server nginx nodejs npm \
            default-jre-headless maven iproute2
      - uses: hashicorp/setup-terraform@v3
        with:
          terraform_wrapper: false
      - uses: opentofu/setup-opentofu@v1
        with:
          tofu_wrapper: false
      - run: ${{ matrix.command }}

  # The go directive names the oldest Go that applications may use.
  oldest-go:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      matrix:
        goos: [linux, darwin, windows]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go build . ./cmd/... ./redeliver/...
        env:
          GOOS: ${{ matrix.goos }}
          GOTOOLCHAIN: local

  workflows:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: tools/actionlint/go.mod
      - run: make lint-workflows
