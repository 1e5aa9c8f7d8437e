# How this repository is built, tested and checked. CI runs the same targets: see .ci/run.
#
# Tests that need a broker get a private RabbitMQ from bin/withbroker, which finds or downloads what it
# needs, and an Amazon SQS from emulators that npm installs into internal/testkit/sqstest/npm. Nothing here touches
# a RabbitMQ that runs as a service, or an AWS account.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Tools are pinned in a module of their own, so that they are no dependency of the provider.
TOOL := go tool -modfile=tools/go.mod

# All targets compile with the same settings, so that they share Go's build cache. Debug information and frequent
# garbage collection would only slow the compiler down. Inlining more than doubles the compile time of go-redis, on
# which many packages wait. Only releases and benchmarks pay for that.
NOINLINE := -gcflags=github.com/redis/go-redis/v9=-l
COMPILEFLAGS := -trimpath -gcflags=all=-dwarf=false $(NOINLINE)
export GOFLAGS := $(COMPILEFLAGS) $(filter-out $(COMPILEFLAGS) -mod=%,$(shell go env GOFLAGS))
dist image bench: export GOFLAGS := $(filter-out $(NOINLINE),$(GOFLAGS))
bench-%: export GOFLAGS := $(filter-out $(NOINLINE),$(GOFLAGS))
export CGO_ENABLED = $(if $(filter -race,$(TESTFLAGS) $(GOFLAGS)),1,0)
export GOWORK := off
build install demo test-quick withbroker lint fmt-check vet generate: export GOGC := 400

# The version that build, install and dist give the programs. Only the command line overrides it: make VERSION=1.2.3
VERSION := $(shell scripts/version.sh)
# go.mod has the oldest versions that applications may use. The programs get the newest.
NEWEST := -modfile=tools/newest.mod
# Runs the go command on all modules at once, with those versions. Its pattern for all their packages is "work".
WORKSPACE = GOWORK=$$(scripts/workspace.sh)
BUILDFLAGS = $(NEWEST) -ldflags '-w -X main.version=$(VERSION)'
# The local plugin mirror, which Terraform and OpenTofu search without any configuration.
PLUGIN_DIR ?= $(if $(filter Windows_NT,$(OS)),$(APPDATA)/terraform.d,$(HOME)/.terraform.d)/plugins
# The platforms that dist builds. Empty means all in .goreleaser.yml.
TARGETS :=
# The architectures of the image.
ARCHS = $(shell go env GOHOSTARCH)
# Installed programs to use instead of the pinned ones in tools/, which take minutes to build.
export GORELEASER ?=
ACTIONLINT ?= go tool -modfile=tools/actionlint/go.mod actionlint

# The supported RabbitMQ series.
VERSIONS ?= 3.10 4.0 4.3
# How long each fuzz target runs.
FUZZTIME ?= 10s
# What tests run: flags for go test and packages, such as TESTFLAGS='-run TestTopic -v' PACKAGES=./internal/provider/rmqprovider
TESTFLAGS ?=
export PACKAGES ?=

# The terraform or tofu that everything here drives. The configuration that the user's own one reads is not for that.
TERRAFORM = $$(scripts/terraform.sh)
unexport TF_CLI_CONFIG_FILE
export CHECKPOINT_DISABLE := 1

# These call go test themselves. scripts/test.sh and scripts/test-quick.sh name the tier of the other targets.
test-image explore-consumer explore-commands: export REDELIVER_TEST_TIER := brokers

FIRST := demo install build test test-brokers test-unit test-full fmt lint generate broker help-all
describe = awk -F ':.*\#\# ' '/^$(1):.*\#\# / { printf "%-17s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

.PHONY: help
help: ## the targets that a contributor needs first
	@$(foreach target,$(FIRST),$(call describe,$(target));)

.PHONY: help-all
help-all: ## list all targets: demos of other brokers, searches, benchmarks and releases
	@$(call describe,[a-z-]*)

.PHONY: build
build: ## build the provider and the commands into bin/, each one static file
	go build $(BUILDFLAGS) -o bin/ . $(patsubst %,./%,$(wildcard cmd/*))

.PHONY: install
install: ## install the provider for terraform init and tofu init, and the commands into Go's bin directory
	go install $(BUILDFLAGS) . $(patsubst %,./%,$(wildcard cmd/*))
	@scripts/install.sh '$(VERSION)' '$(PLUGIN_DIR)'

.PHONY: uninstall
uninstall: ## remove every version of the provider from the local plugin mirror
	rm -rf '$(PLUGIN_DIR)'/registry.{terraform.io,opentofu.org}/redeliver/redeliver

.PHONY: dist
dist: ## build the release files into dist/; TARGETS=linux_amd64 builds one platform
	scripts/dist.sh '$(VERSION)' $(TARGETS)

.PHONY: image
image: ## build the OCI image of redeliver as bin/image.tar, without Docker; ARCHS='amd64 arm64' builds both
	go build -C tools/image -o ../../bin/build-image .
	rm -rf bin/image
	bin/build-image bin/image '$(VERSION)' $(sort $(ARCHS))
	cd bin/image && tar -cf ../image.tar *

# The SQS emulators, from npm at pinned versions.
.PHONY: emulators
emulators:
	@scripts/npm-install.sh

# Built, not run with "go run", which neither passes TERM on nor returns the exit status.
.PHONY: withbroker
withbroker:
	@go build $(NEWEST) -o bin/withbroker ./internal/testkit/rmqtest/withbroker

.PHONY: broker
broker: withbroker ## run a private RabbitMQ until Ctrl-C, and print the variables to export; RABBITMQ=4.3
	@$(WITHBROKER) -- scripts/broker.sh

.PHONY: kafka
kafka: ## run a private Kafka until Ctrl-C, and print the variables that make tests use it
	@go build $(NEWEST) -o bin/withkafka ./internal/testkit/kafkatest/withkafka
	@bin/withkafka

# What cannot be had is to be known before anything takes long: npm first, then the broker. Then test.sh gets terraform.
.PHONY: need-npm
need-npm:
	@scripts/npm-install.sh check

# Selected packages run with their brokers, because most of their tests would otherwise be skipped.
.PHONY: test
test: $(if $(PACKAGES),test-brokers,test-quick) ## the quick tests, the tests of message loss, and the main job on RabbitMQ; needs only what demo needs

.PHONY: test-quick
test-quick: withbroker
	@bin/withbroker -- scripts/test-quick.sh $(TESTFLAGS)

# Unless the user names a series, it uses the installed RabbitMQ.
WITHBROKER = bin/withbroker $(if $(filter file,$(origin RABBITMQ)),,-version '$(RABBITMQ)')

.PHONY: test-brokers
test-brokers: need-npm withbroker ## every functional test, on all five brokers; PACKAGES and TESTFLAGS select some; RACE=1, RABBITMQ=4.3
	$(WITHBROKER) -- scripts/test.sh -timeout 60m $(TESTFLAGS)

.PHONY: test-unit
test-unit: ## the tests that need only Go
	$(WORKSPACE) go test -short -vet=off -ldflags=-s $(TESTFLAGS) $(or $(PACKAGES),work)

.PHONY: test-full
test-full: ## what a release needs besides .ci/run: other versions, more seeds, the race detector; PARTS=list names the parts
	@scripts/test-full.sh $(PARTS)

.PHONY: test-long
test-long: ## the tests that test-brokers leaves out
	@scripts/test-full.sh long

.PHONY: test-newest
test-newest: ## test-brokers on the newest supported RabbitMQ, as in CI
	$(MAKE) test-brokers RABBITMQ=$(lastword $(VERSIONS))

.PHONY: test-kafka
test-kafka: ## the Kafka packages on three nodes, and on the oldest supported Kafka
	@export PACKAGES=./...kafka...; unset REDELIVER_TEST_KAFKA_BROKERS; failed=; \
	for setting in NODES=3 VERSION=oldest; do \
		echo "=== Kafka with $$setting"; \
		env REDELIVER_TEST_KAFKA_$$setting scripts/test.sh -timeout 80m $(TESTFLAGS) || failed="$$failed $$setting"; \
	done; \
	test -z "$$failed" || { echo "make: failed on Kafka with$$failed" >&2; exit 1; }

.PHONY: test-interop
test-interop: need-npm withbroker ## other libraries, web frameworks and the image; needs Python, PHP, Cargo and Maven
	REDELIVER_TEST_INTEROP=1 PACKAGES=./internal/suites/interop \
		bin/withbroker -version $(RABBITMQ) -- scripts/test.sh -count 1 -timeout 60m $(TESTFLAGS)

.PHONY: test-image
test-image: ## build and unpack the image, and consume a message with it (Linux); test-interop includes it
	REDELIVER_TEST_INTEROP=1 go test -count 1 -timeout 30m -run '^TestImage$$' $(TESTFLAGS) ./internal/suites/interop

.PHONY: test-tofu
test-tofu: need-npm withbroker ## the provider's acceptance tests on OpenTofu, which it builds unless tofu is on PATH; RABBITMQ=4.0
	tofu=$$(scripts/terraform.sh tofu); \
	TF_ACC_TERRAFORM_PATH=$$tofu \
		PACKAGES='./internal/provider/... ./internal/suites/nested/fakekafka ./internal/suites/planreview' \
		$(WITHBROKER) -- scripts/test.sh -timeout 80m $(TESTFLAGS)

.PHONY: test-install
test-install: withbroker ## install from the release files and from a git URL in a temporary home, apply, and consume
	bin/withbroker -- scripts/test-install.sh

AMQP_VERSIONS ?= latest
.PHONY: test-amqp
test-amqp: need-npm withbroker ## the AMQP decoder and the consumer, with the latest amqp091-go if go.mod has an older one
	@work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; failed=; \
	for version in $(AMQP_VERSIONS); do \
		cp go.mod go.sum "$$work"; \
		go get -modfile="$$work/go.mod" github.com/rabbitmq/amqp091-go@$$version; \
		echo "=== $$(go list -modfile="$$work/go.mod" -m github.com/rabbitmq/amqp091-go)"; \
		! cmp -s go.mod "$$work/go.mod" || { echo "make test-brokers tests this version"; continue; }; \
		GOFLAGS="$$(go env GOFLAGS) -modfile=$$work/go.mod" PACKAGES='./internal/broker/rabbitmq/amqp ./redeliver/rabbitmq' \
			OLDEST=1 bin/withbroker -- scripts/test.sh -timeout 30m $(TESTFLAGS) || failed="$$failed $$version"; \
	done; \
	test -z "$$failed" || { echo "make: failed with amqp091-go$$failed" >&2; exit 1; }

# make test-brokers has the newest versions.
CLIENT_PACKAGES := ./redeliver/... ./internal/broker/... ./internal/consumer/...
.PHONY: test-clients
test-clients: need-npm withbroker ## the library, with the oldest clients and OpenTelemetry that go.mod allows
	OLDEST=1 PACKAGES='$(or $(PACKAGES),$(CLIENT_PACKAGES)) ./internal/suites/nested/telemetry' \
		bin/withbroker -- scripts/test.sh -timeout 30m $(TESTFLAGS)

.PHONY: update-newest
update-newest: ## raise every module that ships to its latest version in tools/newest.mod
	scripts/update-newest.sh

# The search for an edit that breaks a promise about applies: see internal/suites/applysearch.
BROKER ?= rabbitmq
RABBITMQ ?= $(lastword $(VERSIONS))
.PHONY: explore
explore: ## apply generated edits with new seeds: BROKER=nats, RABBITMQ=3.10, EDITS=100 or TIME=10m, SHRINK=2m, SEED, WORKERS, CLUSTER=1
	@REDELIVER_SEARCH_EDITS=$(or $(EDITS),$(if $(TIME),,100)) REDELIVER_SEARCH_TIME=$(TIME) REDELIVER_SEARCH_SEED=$(SEED) \
	REDELIVER_SEARCH_SHRINK=$(SHRINK) REDELIVER_SEARCH_WORKERS=$(WORKERS) \
	REDELIVER_SEARCH_OUT=$${REDELIVER_SEARCH_OUT:-$(CURDIR)/bin/counterexamples} PACKAGES=./internal/suites/applysearch/$(BROKER) \
	REDELIVER_TEST_BROKER_VERSION=$(RABBITMQ) \
		scripts/test.sh -count 1 -timeout 0 -v -run '^TestApply$$/$(if $(CLUSTER),^cluster$$/)^search$$' $(TESTFLAGS)

.PHONY: explore-drift
explore-drift: BROKER = ...
explore-drift: withbroker emulators ## make every change of the drift search, on all brokers or on BROKER=nats; CHANGES=regexp, RABBITMQ
	@REDELIVER_TEST_FULL=1 REDELIVER_SEARCH_CHANGES='$(CHANGES)' PACKAGES=./internal/suites/driftsearch/$(BROKER) \
		$(if $(filter ... rabbitmq,$(BROKER)),bin/withbroker -version $(RABBITMQ) --) \
		scripts/test.sh -count 1 -timeout 60m -v $(TESTFLAGS)

.PHONY: explore-consumer
explore-consumer: withbroker emulators ## run consumers through new scenarios: SCENARIOS=10000 simulated, or REAL=rabbitmq (sqs, nats, redis, kafka) SCENARIOS=30, with CLUSTER=1 on three nodes; SEED, RABBITMQ
	@REDELIVER_SEARCH_SCENARIOS=$(or $(SCENARIOS),$(if $(REAL),30,10000)) REDELIVER_SEARCH_SEED=$(SEED) \
		$(if $(filter rabbitmq,$(REAL)),bin/withbroker $(if $(RABBITMQ),-version $(RABBITMQ)) --) \
		go test $(NEWEST) -count 1 -timeout 0 -parallel $(if $(REAL),10,2) -run '^Test((Concurrent)?Simulation|Search$(if $(CLUSTER),OnACluster))$$' \
		$(if $(REAL),./redeliver/$(REAL),./internal/testkit/consumersearch) $(TESTFLAGS)

.PHONY: explore-commands
explore-commands: withbroker ## run dead-letter commands through new scenarios on each broker: SCENARIOS=100, SEED, RABBITMQ
	@REDELIVER_SEARCH_SCENARIOS=$(or $(SCENARIOS),100) REDELIVER_SEARCH_SEED=$(SEED) bin/withbroker -version $(RABBITMQ) -- \
		go test $(NEWEST) -count 1 -timeout 0 -parallel 8 -run '^TestSearch' ./internal/suites/commandsearch $(TESTFLAGS)

.PHONY: soak
soak: withbroker ## deploy, pause and edit under traffic, and look for losses and leaks: TIME=5m on each broker, ON=kafka, RATE=100, RABBITMQ
	@REDELIVER_SOAK_TIME=$(or $(TIME),5m) REDELIVER_SOAK_RATE=$(or $(RATE),100) PACKAGES=./internal/suites/following \
		bin/withbroker -version $(RABBITMQ) -- scripts/test.sh -count 1 -timeout 0 -v -run '^TestSoak$$/$(ON)' $(TESTFLAGS)

# Figures mean something on a machine that does nothing else. Only bench-all writes the committed results.
# Flags come last: make bench BENCHFLAGS='-only republish'
BENCHFLAGS ?=
LONG ?=

.PHONY: bench-all
bench-all: ## everything in docs/performance.md, in about an hour; rewrites bench/*.json, or OUT=dir; ONLY=regexp selects steps
	scripts/bench-all.sh '$(or $(OUT),bench)' '$(ONLY)'

.PHONY: bench
bench: withbroker ## consumer and publisher beside bare amqp091-go loops and Watermill, in 5 minutes; LONG=1: an hour
	@go build -C bench -o ../bin/bench .
	bin/withbroker -version $(RABBITMQ) -- bin/bench $(if $(LONG),-runs 15) $(BENCHFLAGS)

.PHONY: bench-provider
bench-provider: withbroker ## apply, plan and destroy 50 topics, in 5 minutes; LONG=1: 1,000 in 80 minutes
	@go build -C bench -o ../bin/bench-provider ./provider
	@go build -modfile=tools/newest.mod -o bin/terraform-provider-redeliver .
	terraform=$(TERRAFORM); bin/withbroker -version $(RABBITMQ) -- bin/bench-provider -terraform "$$terraform" -provider bin/terraform-provider-redeliver \
		$(if $(LONG),-topics 1000,-without-amqp) $(BENCHFLAGS)

.PHONY: bench-dlq
bench-dlq: withbroker ## time and peak memory of dlq summary and export on 25,000 to 100,000 messages (Linux)
	@go build -C bench -o ../bin/bench-dlq ./dlq
	@go build -modfile=tools/newest.mod -o bin/redeliver ./cmd/redeliver
	bin/withbroker -version $(RABBITMQ) -- bin/bench-dlq $(BENCHFLAGS)

.PHONY: bench-scale
bench-scale: withbroker ## the commands on 300 RabbitMQ topics and on 20,000 dead letters, each beside a baseline (Linux)
	@go build -C bench -o ../bin/bench-scale ./scale
	@go build -modfile=tools/newest.mod -o bin/redeliver ./cmd/redeliver
	bin/withbroker -version $(RABBITMQ) -- bin/bench-scale $(BENCHFLAGS)

.PHONY: bench-status
bench-status: withbroker ## requests and peak memory of status --listen on 100 and 1,000 RabbitMQ topics (Linux)
	@go build -C bench -o ../bin/bench-status ./status
	@go build -modfile=tools/newest.mod -o bin/redeliver ./cmd/redeliver
	bin/withbroker -version $(RABBITMQ) -- bin/bench-status $(BENCHFLAGS)

.PHONY: bench-sqs
bench-sqs: emulators ## requests per message and idle requests on Amazon SQS
	@go build -C bench -o ../bin/bench-sqs ./sqs
	bin/bench-sqs $(BENCHFLAGS)

.PHONY: bench-nats
bench-nats: ## the NATS consumer beside bare nats.go loops, and with 50,000 retries waiting, in 2 minutes
	@go build -C bench -o ../bin/bench-streams ./streams
	bin/bench-streams -broker nats $(BENCHFLAGS)

.PHONY: bench-redis
bench-redis: ## the Redis consumer beside bare go-redis loops, and with 50,000 retries waiting, in 2 minutes
	@go build -C bench -o ../bin/bench-streams ./streams
	bin/bench-streams -broker redis $(BENCHFLAGS)

.PHONY: bench-sidecar
bench-sidecar: ## redeliver consume beside a bare loop that posts each message, on NATS, in 2 minutes
	@go build -C bench -o ../bin/bench-streams ./streams
	bin/bench-streams -sidecar $(BENCHFLAGS)

.PHONY: bench-kafka
bench-kafka: ## the Kafka consumer beside bare franz-go loops, among failing records, and behind a waiting one, in 2 minutes
	@go build -C bench -o ../bin/bench-kafka ./kafka
	bin/bench-kafka $(BENCHFLAGS)

.PHONY: bench-service
bench-service: ## late retries, a rolling deploy and shared jobs on all brokers, in 3 minutes
	@go build -C bench -o ../bin/bench-service ./service
	bin/bench-service -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-batch
bench-batch: ## a batch handler beside bare batching loops on RabbitMQ and Kafka, in a minute
	@go build -C bench -o ../bin/bench-service ./service
	bin/bench-service -batches -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-keys
bench-keys: ## one customer's jobs behind another's backlog, under a key limit on all brokers, in 2 minutes
	@go build -C bench -o ../bin/bench-service ./service
	bin/bench-service -keys -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-memory
bench-memory: ## peak memory under a backlog on all brokers, in 10 minutes (Linux)
	@go build -C bench -o ../bin/bench-service ./service
	@go build -modfile=tools/newest.mod -o bin/redeliver ./cmd/redeliver
	bin/bench-service -memory -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-outage
bench-outage: ## peak memory while twenty topics fail, on all brokers, in 3 minutes (Linux)
	@go build -C bench -o ../bin/bench-service ./service
	@go build -modfile=tools/newest.mod -o bin/redeliver ./cmd/redeliver
	bin/bench-service -outage -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-waiting
bench-waiting: ## rate of healthy messages and memory while failing ones wait, on all brokers, in 7 minutes (Linux)
	@scripts/build-bench-network.sh
	bin/bench-network/network -waiting -body 1 -who default,peer -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-deploy
bench-deploy: ## longest wait and repeats in a rolling deploy while failing messages wait, on all brokers, in 10 minutes
	@scripts/build-bench-network.sh
	bin/bench-network/network -deploy -who default,peer -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: bench-network
bench-network: ## rate, busy workers and memory behind a delaying proxy on all brokers (Linux)
	@scripts/build-bench-network.sh fdf4b567
	bin/bench-network/network -rabbitmq $(RABBITMQ) $(BENCHFLAGS)

.PHONY: fuzz
fuzz: ## every fuzz target for FUZZTIME each
	scripts/fuzz.sh $(FUZZTIME)

# Go lines that were added or changed after this commit must fit in 120 columns.
LINE_LENGTH_BASE := 2cdc946f70a426665e4b6cce140510f69aac10f2
.PHONY: lint-lines
lint-lines: ## check that new and changed Go lines fit in 120 columns
	@scripts/lint-lines.sh $(LINE_LENGTH_BASE)

.PHONY: lint
lint: lint-lines ## linters and shell scripts
	linter=$$($(TOOL) -n golangci-lint); $(WORKSPACE) "$$linter" run $$(scripts/modules.sh | sed 's|$$|/...|')
	@if command -v shellcheck >/dev/null; then \
		shellcheck -x .ci/* $$(git ls-files -co --exclude-standard '*.sh' ':!examples'); \
	else \
		echo "make: skipping the shell scripts: shellcheck is not installed" >&2; \
	fi

.PHONY: vet
vet: ## go vet, in every module or in PACKAGES
	$(WORKSPACE) go vet $(or $(PACKAGES),work)

.PHONY: vulncheck
vulncheck: ## look for known vulnerabilities in the versions that ship; needs vuln.go.dev, or VULNDB=URL
	go build -modfile=tools/govulncheck/go.mod -o bin/ golang.org/x/vuln/cmd/govulncheck
	$(WORKSPACE) bin/govulncheck $(if $(VULNDB),-db '$(VULNDB)') . ./cmd/... ./redeliver/...

.PHONY: lint-workflows
lint-workflows: ## check the GitHub workflows with actionlint
	$(ACTIONLINT)

.PHONY: fmt
fmt: ## format Go and Terraform files
	$(TOOL) golangci-lint fmt
	terraform=$(TERRAFORM); "$$terraform" fmt -recursive examples modules monitoring

.PHONY: fmt-check
fmt-check: ## fail when fmt would change something
	$(TOOL) golangci-lint fmt --diff
	terraform=$(TERRAFORM); "$$terraform" fmt -check -diff -recursive examples modules monitoring

# The schema is dumped in process: the CLI's own dump lacks what that CLI does not know.
.PHONY: generate
generate: ## go.mod files, generated code, and docs/ from schemas, templates/ and examples/
	for module in $$(scripts/modules.sh); do go mod tidy -C "$$module"; done
	go mod tidy -modfile=tools/newest.mod
	$(WORKSPACE) go generate ./...
	mkdir -p bin
	go run $(NEWEST) ./internal/gen/schemajson/dumpschema >bin/schema.json
	$(TOOL) tfplugindocs generate --provider-name redeliver --providers-schema bin/schema.json

.PHONY: generate-check
generate-check: ## fail when generate changes something
	scripts/generate-check.sh

bin/site-tools/requirements.txt: tools/site/requirements.txt
	python3 -m venv --clear bin/site-tools
	bin/site-tools/bin/pip install --quiet --disable-pip-version-check --no-deps --only-binary :all: -r $<
	cp $< $@

SITE_MODULES := tools/site/node_modules
$(SITE_MODULES)/.package-lock.json: tools/site/package-lock.json
	npm ci --silent --ignore-scripts --prefix tools/site

.PHONY: site
site: bin/site-tools/requirements.txt $(SITE_MODULES)/.package-lock.json ## README.md and docs/ as a site with search, in bin/site; needs Python 3.15 and Node.js 26
	rm -rf bin/site bin/site-source
	go run ./internal/gen/site bin/site-source
	cp -R tools/site/overrides bin/site-source
	cp -R tools/site/search bin/site-source/pages
	cd $(SITE_MODULES) && into=../../../bin/site-source/pages/search && \
		cp minisearch/dist/es/index.js "$$into/minisearch.js" && cp stemmer/index.js "$$into/stemmer.js" && \
		cat minisearch/LICENSE.txt stemmer/license >"$$into/licenses.txt"
	bin/site-tools/bin/zensical build --strict --config-file bin/site-source/mkdocs.yml
	mv bin/site-source/site bin/site
	node --test tools/site/search_test.js
	@echo 'To read it on http://localhost:8000, run: python3 -m http.server --bind 127.0.0.1 --directory bin/site'

.PHONY: demo
demo: ## apply a topic, consume, retry and detect drift, on a private RabbitMQ or on REDELIVER_RABBITMQ_ENDPOINTS
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo ./examples/demo
	bin/demo

.PHONY: demo-sqs
demo-sqs: emulators ## the demonstration on Amazon SQS, without an AWS account
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo-sqs ./examples/demo-sqs
	bin/demo-sqs

.PHONY: check-aws
check-aws: ## the same in your AWS account, under a random prefix; needs USE_MY_AWS_ACCOUNT=yes
	@test '$(USE_MY_AWS_ACCOUNT)' = yes || \
		{ echo 'make: this creates two SQS queues in your AWS account: add USE_MY_AWS_ACCOUNT=yes' >&2; exit 2; }
	@go build $(NEWEST) -o bin/demo-sqs ./examples/demo-sqs
	bin/demo-sqs -use-my-aws-account

.PHONY: demo-nats
demo-nats: ## the demonstration on a private NATS server
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo-nats ./examples/demo-nats
	bin/demo-nats

.PHONY: demo-redis
demo-redis: ## the demonstration on a private Redis server
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo-redis ./examples/demo-redis
	bin/demo-redis

.PHONY: demo-kafka
demo-kafka: ## the demonstration on a private Kafka node
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo-kafka ./examples/demo-kafka
	bin/demo-kafka

.PHONY: demo-ui
demo-ui: ## redeliver ui with live traffic on a private broker, until Ctrl-C
	@echo 'building the demo ...'
	@go build $(NEWEST) -o bin/demo-ui ./examples/demo-ui
	bin/demo-ui

.PHONY: clean
clean: ## remove build output and the emulators; the user's cache directory is kept
	rm -rf bin dist internal/testkit/sqstest/npm/node_modules
