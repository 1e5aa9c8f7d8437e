#!/usr/bin/env bash
# test.sh [FLAG]...
#
# Runs go test with these flags for every package of the modules in modules.sh, or for those in $PACKAGES, such as
# "./redeliver/... ./bench". Acceptance tests drive what terraform.sh finds or builds.
#
# Each package has a go test of its own, which shows the result when the package ends: "go test ./..." shows results in
# alphabetical order, and keeps later ones back until a slow package has ended.
set -euo pipefail
cd "$(dirname "$0")/.."

# The packages are selected by their directories, because Go's patterns end at a nested module.
directories=$(find . \( -name node_modules -o -name testdata -o -name '.?*' -o -path ./tools -o -path ./bin \) -prune -o \
	-name '*_test.go' -print | sed 's|/[^/]*$||')
packages=$(
	for pattern in ${PACKAGES:-./...}; do
		grep -xE -e "$(sed -E 's|/$||; s|/\.\.\.$|(/.*)?|; s|\.\.\.|.*|g' <<<"$pattern")" <<<"$directories" || {
			echo "test.sh: $pattern has no tests. Name directories in PACKAGES, such as ./redeliver/..." >&2
			exit 1
		}
	done | sort -u
)

# list FLAG...: runs go list on the directories in the standard input, each in its own module.
list() {
	local rest module
	rest=$(cat)
	for module in $(scripts/modules.sh | sort -r); do
		sed -nE "s#^$module(/|\$)#./#p" <<<"$rest" | xargs -r go list -C "$module" "$@" || return
		rest=$(sed -E "\#^$module(/|\$)#d" <<<"$rest")
	done
}

# The servers are installed once, before several packages need them. Redis may need root, so it comes before any build.
scripts/redis-server.sh >/dev/null
scripts/nats-server.sh >/dev/null

# Kafka is slow to start, so the selected packages share one cluster, if any of them needs it.
if [ -z "${REDELIVER_TEST_KAFKA_BROKERS-}" ] && list -test -deps <<<"$packages" | grep /kafkatest$ >/dev/null; then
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
race="^\./(internal/($shared_memory|suites/nested/telemetry)|redeliver)(/|\$)"
[ -z "${REDELIVER_TEST_FULL-}" ] || race=.
if [ "$(go env CGO_ENABLED)" = 0 ]; then
	race='^$'
	echo "no C compiler: the race detector is off"
fi

raced=$(grep -E -e "$race" <<<"$packages" || true)
others=$(grep -vE -e "$race" <<<"$packages" || true)

# Before the tests: two that start at the same time would both compile what they have in common.
compile() { list -export -test -deps -f '' "$@" >/dev/null; }
echo "compiling the tests; that takes some minutes the first time ..."
code=0
compile -race <<<"$raced" || code=$?
compile <<<"$others" || code=$?

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/" ./internal/testkit/gotest
results=$work/results

# Many packages run the same two programs. They have the newest versions, as in a release; the tests have the oldest.
if grep -qE '/applysearch/|/(provider|rmqprovider|sqsprovider|compat|following|interop|command|mainjob)$' <<<"$packages"; then
	programs=$work/bin
	go build -modfile=tools/newest.mod -o "$programs/" . ./cmd/redeliver
	export REDELIVER_SEARCH_PROVIDER=${REDELIVER_SEARCH_PROVIDER:-$programs/terraform-provider-redeliver}
	export REDELIVER_SEARCH_COMMAND=${REDELIVER_SEARCH_COMMAND:-$programs/redeliver}
fi

# The longest packages start first, so that no processor waits for them at the end.
queue=$(
	{
		sed -n 's/..*/& -race/p' <<<"$raced"
		echo "$others"
	} | awk 'NF { print ($1 ~ /\/rmqprovider$/ ? 0 : $1 ~ /\/(redeliver\/(rabbitmq|sqs|kafka)|migration|command|sqsprovider|[a-z]+admin)$/ ? 1 : 2), $0 }' |
		sort -s -k1,1 | cut -d ' ' -f 2-
)
# The consumers' tests bound duplicates under load, so they run one per processor. Short packages fill the time until
# both have ended. The rest often wait for a broker, so one more runs at a time, except in a full run.
first='/redeliver/(rabbitmq|sqs)( |$)|/internal/(topology|ops|provider/(kafka|nats|redis|tfutil)|suites/applysearch)'
[ -z "${REDELIVER_TEST_FULL-}" ] || first=.
processors=$(getconf _NPROCESSORS_ONLN)
# run N FLAG...: tests N packages at a time. Each line of the standard input is a directory and its own flags.
run() { xargs -r -P "$1" -I {} sh -c "'$work/gotest' '$results' -C {} -vet=off \"\$@\" ." sh "${@:2}"; }
sed -En "\#$first#p" <<<"$queue" | run "$processors" "$@" || code=$?
sed -E "\#$first#d" <<<"$queue" | run $((processors + 1)) "$@" || code=$?

mkdir -p bin
cp "$results" bin/test-brokers.txt
echo "$("$work/gotest" "$results"); make test-full runs the long tests"
exit "$code"
