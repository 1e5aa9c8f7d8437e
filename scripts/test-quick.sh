#!/usr/bin/env bash
# test-quick.sh [FLAG]...
#
# Runs go test with these flags: the quick tests of the root module, and the main job on the broker that withbroker has
# started. Like the demo, it needs only Go, RabbitMQ and Terraform. It uses the programs' versions of all modules, so
# that it compiles nothing that the demo or make install has compiled.
set -euo pipefail
cd "$(dirname "$0")/.."

terraform=$(scripts/terraform.sh)
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$((RANDOM << 15 | RANDOM))}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
flags=(-modfile=tools/newest.mod -ldflags=-s)

echo "compiling the tests; that takes some minutes the first time ..."
go build "${flags[@]}" -o bin/test/ . ./cmd/redeliver ./internal/testkit/gotest
export REDELIVER_SEARCH_PROVIDER=$PWD/bin/test/terraform-provider-redeliver
export REDELIVER_SEARCH_COMMAND=$PWD/bin/test/redeliver
results=$PWD/bin/test-quick.txt
: >"$results"
gotest() { bin/test/gotest "$results" -vet=off "${flags[@]}" "$@"; }

code=0
# The main job mostly waits. It is compiled first, because two runs would both compile what they have in common.
go list "${flags[@]}" -export -test -deps -f '' ./internal/suites/mainjob >/dev/null
TF_ACC_TERRAFORM_PATH=$terraform gotest "$@" ./internal/suites/mainjob &
gotest -short -skip '^TestMainJob$' "$@" ./... || code=1
wait $! || code=1

echo "$(bin/test/gotest "$results"); make test-brokers runs the rest"
exit "$code"
