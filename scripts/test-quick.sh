#!/usr/bin/env bash
# test-quick.sh [FLAG]...
#
# Runs go test with these flags: the quick tests, and on the broker that withbroker has started, the main job and the
# tests of message loss. Like the demo, it needs only Go, RabbitMQ and Terraform. It uses the programs' versions of all
# modules, so that it compiles nothing that the demo or make install has compiled.
set -euo pipefail
cd "$(dirname "$0")/.."

terraform=$(scripts/terraform.sh)
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$((RANDOM << 15 | RANDOM))}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
GOWORK=$(scripts/workspace.sh)
export GOWORK

# Nearly all tests of these packages need a server. Compiling them for the few others is not worth the time.
# internal/suites/nested/loss tests the main paths of the providers, the migration and the command in their place.
on_servers='/(bench|examples/(consumer|demo-sqs)|internal/command|internal/ops/(nats|redis|opsb)'
on_servers+='|internal/provider/[a-z]*provider$|internal/suites/((apply|command|drift)search|fields|following|interop)'
on_servers+='|internal/suites/(hosted|language|mainjob|manual|nested|planreview|tutorial)'
on_servers+='|internal/testkit/(kafkatest|testnet)'
on_servers+='|internal/broker/(nats/natstransfer|redis/redis(admin|transfer)|rabbitmq/(migration|rmqverify))'
on_servers+='|redeliver/(dedupe/redisstore|kafka|nats|rabbitmq|redis)$)'
packages=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' work | grep -vE "$on_servers")
with_broker=(./internal/suites/nested/loss ./internal/suites/mainjob)

echo "compiling the tests; that takes some minutes the first time ..."
go build -ldflags=-s -o bin/test/ . ./cmd/redeliver ./internal/testkit/gotest
export REDELIVER_SEARCH_PROVIDER=$PWD/bin/test/terraform-provider-redeliver
export REDELIVER_SEARCH_COMMAND=$PWD/bin/test/redeliver
results=$PWD/bin/test-quick.txt
: >"$results"
gotest() { bin/test/gotest "$results" -vet=off -ldflags=-s "$@"; }

code=0
# The tests on the broker mostly wait. They are compiled first, because two runs would both compile what they share.
go list -export -test -deps "${with_broker[@]}" >/dev/null
TF_ACC_TERRAFORM_PATH=$terraform gotest "$@" "${with_broker[@]}" &
# shellcheck disable=SC2086 # a list of packages
gotest -short "$@" $packages || code=1
wait $! || code=1

# The tests that never started count as left out.
# shellcheck disable=SC2016 # a Go template
each_file='{{$.ImportPath}} {{$.Dir}}/{{println .}}'
go list -f "{{range .TestGoFiles}}$each_file{{end}}{{range .XTestGoFiles}}$each_file{{end}}" work |
	bin/test/gotest "$results" -rest

echo "$(bin/test/gotest "$results"); make test-brokers runs the rest"
exit "$code"
