#!/usr/bin/env bash
# test.sh [FLAG]...
#
# Runs go test with these flags for every package of this module (or those in $PACKAGES) and of the modules below
# examples/, which use it the way an application would. Acceptance tests drive what terraform.sh finds or builds.
#
# Each package has a go test of its own, which shows the result when the package ends: "go test ./..." shows results in
# alphabetical order, and keeps later ones back until a slow package has ended.
set -euo pipefail
cd "$(dirname "$0")/.."

# The servers are installed once, before several packages need them. Redis may need root, so it comes before any build.
scripts/redis-server.sh >/dev/null
scripts/nats-server.sh >/dev/null

# Kafka is slow to start, so the selected packages share one cluster, if any of them needs it.
read -ra patterns <<<"${PACKAGES:-./...}"
if [ -z "${REDELIVER_TEST_KAFKA_BROKERS-}" ] && go list -test -deps "${patterns[@]}" | grep /kafkatest$ >/dev/null; then
	go build -o bin/withkafka ./internal/testkit/kafkatest/withkafka
	exec bin/withkafka -nodes "${REDELIVER_TEST_KAFKA_NODES:-1}" scripts/test.sh "$@"
fi

TF_ACC_TERRAFORM_PATH=$(scripts/terraform.sh)
export TF_ACC=1 TF_ACC_TERRAFORM_PATH CHECKPOINT_DISABLE=1
unset TF_CLI_CONFIG_FILE
# Every terraform ends before collecting garbage pays: that is a fifth of its CPU time.
export GOGC=${GOGC:-400}
# Tests build the provider and the command several times. Without symbol tables, each link takes a third less time.
GOFLAGS="-ldflags=-s $(go env GOFLAGS)"
export GOFLAGS

# One seed for the random choices of all packages: REDELIVER_TEST_SEED=N make test repeats them.
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$SRANDOM}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
if [ "$(basename "$TF_ACC_TERRAFORM_PATH")" = tofu ]; then
	export TF_ACC_PROVIDER_HOST=registry.opentofu.org TF_ACC_PROVIDER_NAMESPACE=hashicorp
fi

# The race detector watches packages whose goroutines share memory, and in a full run all.
shared_memory='consumer|follow|broker/(rabbitmq/(amqp|rmqtransfer)|sqs/sqstransfer)|testkit/(conformance|consumersearch)'
race="-redeliver/(internal/($shared_memory)|redeliver)(/|\$)"
[ -z "${REDELIVER_TEST_FULL-}" ] || race=.
if [ "$(go env CGO_ENABLED)" = 0 ]; then
	race='^$'
	echo "no C compiler: the race detector is off"
fi

packages=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${patterns[@]}")
raced=$(grep -E -e "$race" <<<"$packages" || true)
others=$(grep -vE -e "$race" <<<"$packages" || true)

# Before the tests: two that start at the same time would both compile what they have in common.
compile() { xargs -r go list -export -test -deps -f '' "$@" >/dev/null; }
echo "compiling the tests; that takes some minutes the first time ..."
code=0
compile -race <<<"$raced" || code=$?
compile <<<"$others" || code=$?

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export REDELIVER_TEST_LEFT_OUT=$work/left-out
mkdir "$REDELIVER_TEST_LEFT_OUT"

# Many packages run the same two programs.
if grep -qE '/applysearch/|/(provider|rmqprovider|sqsprovider|compat|following|interop|command)$' <<<"$packages"; then
	programs=$work/bin
	go build -o "$programs/" . ./cmd/redeliver
	export REDELIVER_SEARCH_PROVIDER=${REDELIVER_SEARCH_PROVIDER:-$programs/terraform-provider-redeliver}
	export REDELIVER_SEARCH_COMMAND=${REDELIVER_SEARCH_COMMAND:-$programs/redeliver}
fi

# The longest packages start first, so that no processor waits for them at the end.
queue=$(
	{
		sed -n 's/./-race &/p' <<<"$raced"
		echo "$others"
	} | awk 'NF { print (/\/rmqprovider$/ ? 0 : /\/(redeliver\/(rabbitmq|sqs|kafka)|migration|command|sqsprovider|[a-z]+admin)$/ ? 1 : 2), $0 }' |
		sort -s -k1,1 | cut -d ' ' -f 2-
)
# The consumers' tests bound duplicates under load, so they run one per processor. Short packages fill the time until
# both have ended. The rest often wait for a broker, so one more runs at a time, except in a full run.
first='/redeliver/(rabbitmq|sqs)$|/internal/(topology|ops|provider/(kafka|nats|redis|tfutil)|suites/applysearch)'
[ -z "${REDELIVER_TEST_FULL-}" ] || first=.
processors=$(getconf _NPROCESSORS_ONLN)
sed -En "\#$first#p" <<<"$queue" | xargs -r -L 1 -P "$processors" go test -vet=off "$@" || code=$?
sed -E "\#$first#d" <<<"$queue" | xargs -r -L 1 -P $((processors + 1)) go test -vet=off "$@" || code=$?

if [ -z "${PACKAGES-}" ]; then
	for mod in examples/*/go.mod; do
		go test -C "$(dirname "$mod")" "$@" ./... || code=$?
	done
fi
left_out=$(find "$REDELIVER_TEST_LEFT_OUT" -type f | wc -l)
[ "$left_out" -eq 0 ] || echo "$((left_out)) long tests were left out; make test-full runs them"
exit "$code"
