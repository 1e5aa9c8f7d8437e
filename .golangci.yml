# golangci-lint, pinned in tools/go.mod: make lint, make fmt.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - bodyclose # response bodies are closed
    - copyloopvar # no copies that Go no longer needs
    - depguard # imports point one way: see the rules below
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
    # Only make lint-lines enables it, for new and changed lines.
    lll:
      line-length: 120
      tab-width: 1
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
    # Direct imports, for the editor. internal/suites/imports checks the indirect ones too.
    depguard:
      rules:
        topology:
          files: ["${config-path}/internal/topology/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/redeliver/terraform-provider-redeliver/internal/topology
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver
              desc: topology imports nothing else of this module
            - pkg: github.com/hashicorp/terraform-plugin
              desc: topology knows no Terraform
            - pkg: github.com/michaelklishin/rabbit-hole
              desc: topology knows no broker client
            - pkg: github.com/rabbitmq/amqp091-go
              desc: topology knows no broker client
            - pkg: github.com/aws
              desc: topology knows no broker client
        tlsconfig:
          files: ["${config-path}/internal/broker/tlsconfig/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/redeliver/terraform-provider-redeliver/internal/topology
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver
              desc: every client may load certificates, so what loads them imports no client
        brokertest:
          files: ["${config-path}/internal/testkit/rmqtest/*.go"]
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/topology
              desc: brokertest is what the others are tested with
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin
              desc: brokertest is what the others are tested with
            - pkg: github.com/redeliver/terraform-provider-redeliver/redeliver
              desc: brokertest is what the others are tested with
        admin:
          files: ["${config-path}/internal/broker/rabbitmq/rmqadmin/**", "${config-path}/internal/broker/rabbitmq/config/**", "${config-path}/internal/broker/sqs/sqsadmin/**", "${config-path}/internal/broker/rabbitmq/rmqtransfer/**", "${config-path}/internal/broker/rabbitmq/migration/**", "${config-path}/internal/broker/verify/**", "${config-path}/internal/broker/rabbitmq/rmqverify/**", "${config-path}/internal/broker/sqs/sqsverify/**", "!$test"]
          deny:
            - pkg: github.com/hashicorp/terraform-plugin
              desc: Terraform is for internal/provider alone
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/provider
              desc: the provider imports the administration, not the other way round
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/consumer
              desc: the administration does not consume
            - pkg: github.com/redeliver/terraform-provider-redeliver/redeliver
              desc: the administration does not consume
        ops:
          files: ["${config-path}/internal/ops/*.go", "${config-path}/internal/importconfig/*.go", "!$test"]
          deny:
            - pkg: net/http
              desc: an operation on a topic is for every front end
            - pkg: github.com/michaelklishin/rabbit-hole
              desc: clients of brokers are for the packages below
            - pkg: github.com/rabbitmq/amqp091-go
              desc: clients of brokers are for the packages below
            - pkg: github.com/aws
              desc: clients of brokers are for the packages below
        frontend:
          files: ["${config-path}/internal/ops/**", "${config-path}/internal/importconfig/**", "!$test"]
          deny:
            - pkg: github.com/spf13/cobra
              desc: an operation on a topic is for every front end
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/command
              desc: the command imports the operations, not the other way round
        consumer:
          files: ["${config-path}/redeliver/**", "${config-path}/internal/consumer/**", "!$test"]
          deny:
            - pkg: github.com/hashicorp/terraform-plugin
              desc: a consumer does not link Terraform
            - pkg: github.com/michaelklishin/rabbit-hole
              desc: a consumer declares nothing and uses no management client
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/provider
              desc: a consumer does not link the provider
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin
              desc: a consumer declares nothing and uses no management client
        amqp:
          files: ["${config-path}/internal/broker/rabbitmq/amqp/**", "!$test"]
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/consumer
              desc: what is shared over AMQP knows none of those who share it
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer
              desc: what is shared over AMQP knows none of those who share it
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin
              desc: what is shared over AMQP knows none of those who share it
            - pkg: github.com/redeliver/terraform-provider-redeliver/redeliver
              desc: what is shared over AMQP knows none of those who share it
        sqsapi:
          files: ["${config-path}/internal/broker/sqs/sqsapi/**", "!$test"]
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver
              desc: what is shared over SQS knows none of those who share it
        sdk:
          files: ["${config-path}/redeliver/*.go", "${config-path}/redeliver/rabbitmq/**", "${config-path}/redeliver/redelivertest/**", "${config-path}/redeliver/redeliverotel/**", "${config-path}/internal/consumer/*.go", "${config-path}/internal/consumer/rmqtransport/**", "${config-path}/internal/consumer/memory/**", "${config-path}/internal/broker/rabbitmq/rmqtransfer/*.go", "!$test"]
          deny:
            - pkg: github.com/aws
              desc: an application that does not use SQS does not link its SDK
        sqs:
          files: ["${config-path}/redeliver/sqs/**", "${config-path}/internal/consumer/sqstransport/**", "${config-path}/internal/broker/sqs/sqstransfer/**", "!$test"]
          deny:
            - pkg: github.com/rabbitmq/amqp091-go
              desc: an application that does not use RabbitMQ does not link its client
        engine:
          files: ["${config-path}/internal/consumer/**", "!$test"]
          deny:
            - pkg: github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer
              desc: replay is none of the engine's or of its transports'
        telemetry:
          files: ["$all", "!${config-path}/redeliver/redeliverotel/**", "!${config-path}/bench/**", "!**/examples/**", "!$test"]
          deny:
            - pkg: go.opentelemetry.io
              desc: an application that does not want OpenTelemetry does not link it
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
    - goimports
  settings:
    gofumpt:
      module-path: github.com/redeliver/terraform-provider-redeliver
    goimports:
      local-prefixes:
        - github.com/redeliver/terraform-provider-redeliver
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
