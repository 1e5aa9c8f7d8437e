name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: lint, parts: lint }
          - { name: quick, parts: demos quick }
          # The last job has all packages that the others lack.
          - { name: provider, parts: brokers, packages: ./internal/provider/... }
          - { name: suites, parts: brokers, packages: ./internal/suites/... }
          - { name: library, parts: brokers, packages: ./redeliver/... }
          - { name: rest, parts: brokers, except: ./internal/provider/... ./internal/suites/... ./redeliver/... }
    container:
      image: golang:1.27-bookworm
      # The tests run newer RabbitMQ versions in a chroot with its own mount namespace.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # make lint compares with an earlier commit
      - uses: ./.github/actions/prepare
        with:
          cache: ${{ matrix.name }}
      - run: bash .ci/run ${{ matrix.parts }}
        env:
          PACKAGES: ${{ matrix.packages }}
          EXCEPT: ${{ matrix.except }}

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
