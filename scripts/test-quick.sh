#!/usr/bin/env bash
# test-quick.sh [FLAG]...
#
# Runs go test with these flags: the quick tests of every package, and the main job on the broker that withbroker has
# started. Like the demo, it needs only Go, RabbitMQ and Terraform.
set -euo pipefail
cd "$(dirname "$0")/.."

terraform=$(scripts/terraform.sh)
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$SRANDOM}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
# The compiler and the linker end before collecting garbage pays.
export GOGC=${GOGC:-400}
go build -o bin/ ./internal/testkit/gotest
results=$PWD/bin/test-quick.txt
: >"$results"
gotest() { bin/gotest "$results" -C "$1" -vet=off -ldflags='-s -w' "${@:2}"; }

echo "compiling the tests; that takes some minutes the first time ..."
code=0
TF_ACC_TERRAFORM_PATH=$terraform gotest internal/suites/mainjob "$@" . &
main_job=$!
for module in $(scripts/modules.sh); do
	gotest "$module" -short -skip '^TestMainJob$' "$@" ./... || code=1
done
wait "$main_job" || code=1

echo "$(bin/gotest "$results"); make test-brokers runs the rest"
exit "$code"
