# golangci-lint, pinned in tools/go.mod: make lint, make fmt.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - bodyclose # response bodies are closed
    - copyloopvar # no copies that Go no longer needs
    - depguard # no reflection; internal/suites/imports has the rules for layers
    - errcheck
    - errorlint # errors are matched by type, and wrapped with %w
    - gocritic
    - govet
    - ineffassign
    - makezero # no append to a slice that was made with a length
    - misspell
    - nilerr # an error that is not nil is not answered by nil
    - nilnesserr
    - noctx # requests and commands can be cancelled
    - nolintlint # an exception says which linter and why
    - reassign # other packages' variables stay as they are
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - usetesting # t.Context and t.TempDir
    - wastedassign

  settings:
    errcheck:
      exclude-functions:
        # A close that fails after reading has no consequence; one after writing is checked by hand.
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*github.com/rabbitmq/amqp091-go.Connection).Close
        - (*github.com/rabbitmq/amqp091-go.Channel).Close
        # Messages to people.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      errorf-multi: true
    gocritic:
      disabled-checks:
        - ifElseChain # a switch without a subject reads no better
        - singleCaseSwitch
    govet:
      enable-all: true
      disable:
        - fieldalignment # order is for readers
        - shadow # err is shadowed everywhere
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
          arguments:
            - allow-types-before: "*testing.T,*testing.B,testing.TB"
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments:
            - disableStutteringCheck
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
        - name: var-naming
    staticcheck:
      checks:
        - all
        - -ST1000 # revive's package-comments says the same
        - -QF1008 # an embedded field that is named says where a field comes from
    depguard:
      rules:
        reflection:
          files: ["$all", "!$test", "!${config-path}/internal/testkit/topologytest/**"]
          deny:
            - pkg: reflect
              desc: a switch over types will do

  exclusions:
    generated: strict
    warn-unused: false
    presets:
      - std-error-handling
    rules:
      # A node outlives the context of its start, and so does what stops it.
      - path: internal/testkit/rmqtest/
        linters: [noctx]
      # A comment is wanted; its first word is the writer's.
      - text: should be of the form
        linters: [revive]
      # Tests start programs that end with the test, and check what they want to check.
      - path: _test\.go
        linters: [noctx]

formatters:
  enable:
    - gofumpt
    - gci
  settings:
    gofumpt:
      module-path: github.com/redeliver/terraform-provider-redeliver
    gci:
      sections:
        - standard
        - default
        - prefix(github.com/redeliver/terraform-provider-redeliver)
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
