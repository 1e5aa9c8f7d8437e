name: Full tests

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(scripts/test-full.sh list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  full:
    name: ${{ matrix.part }}
    needs: parts
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    container:
      image: golang:1.27-bookworm
      # The tests run newer RabbitMQ versions in a chroot with its own mount namespace.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: ./.github/actions/prepare
        with:
          # Most parts use the cache of a job of the workflow Test, to stay within the repository's quota.
          cache: ${{ contains(fromJSON('["race", "interop", "install"]'), matrix.part) && matrix.part || 'suites' }}
          packages: gnupg php-cli cmake
      - if: matrix.part == 'interop'
        uses: dtolnay/rust-toolchain@stable
      - run: make test-full PARTS=${{ matrix.part }} TIME=8m # the soak, on each of four brokers

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          # The Go of a release, because its standard library ships too.
          go-version: 1.27.x
          check-latest: true
      - run: make vulncheck
