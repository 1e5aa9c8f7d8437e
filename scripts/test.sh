#!/usr/bin/env bash
# test.sh [FLAG]...
#
# Runs go test with these flags for every package of the modules in modules.sh. Acceptance tests drive what terraform.sh
# finds or builds. Each of these variables changes one thing:
#
#   PACKAGES             selects directories, such as "./redeliver/... ./bench"
#   EXCEPT               leaves directories out
#   PASSED               leaves out the tests that have passed in this file of results, such as bin/test-quick.txt
#   OLDEST               uses the versions in go.mod, instead of those in tools/newest.mod
#   USING                selects the tests that use a helper, such as "testtier.Size": see internal/testkit/selecttests
#   RACE                 turns the race detector on
#   REDELIVER_TEST_FULL  selects the full tier: see internal/testkit/testtier
#
# Each package has a go test of its own, which shows the result when the package ends: "go test ./..." shows results in
# alphabetical order, and keeps later ones back until a slow package has ended.
set -euo pipefail
cd "$(dirname "$0")/.."

# The packages are selected by their directories, because Go's patterns end at a nested module.
directories=$(find . \( -name node_modules -o -name testdata -o -name '.?*' -o -path ./tools -o -path ./bin \) -prune -o \
	-name '*_test.go' -print | sed 's|/[^/]*$||')
matching() {
	grep -xE -e "$(sed -E 's|/$||; s|/\.\.\.$|(/.*)?|; s|\.\.\.|.*|g' <<<"$1")" <<<"$directories" || {
		echo "test.sh: $1 has no tests. Name directories in PACKAGES, such as ./redeliver/..." >&2
		exit 1
	}
}
# Each job is a directory and its own flags.
jobs=$(for pattern in ${PACKAGES:-./...}; do matching "$pattern"; done | sort -u)
for pattern in ${EXCEPT-}; do
	jobs=$(grep -vxF -e "$(matching "$pattern")" <<<"$jobs")
done
GOWORK=off
[ -n "${OLDEST-}" ] || GOWORK=$(scripts/workspace.sh)
export GOWORK REDELIVER_TEST_TIER=brokers
[ -z "${USING-}" ] || jobs=$(xargs go run ./internal/testkit/selecttests "$USING" <<<"$jobs")
[ -z "${PASSED-}" ] || [ -n "${USING-}" ] || jobs=$(go run ./internal/testkit/gotest "$PASSED" -todo <<<"$jobs")
packages=$(cut -d ' ' -f 1 <<<"$jobs")

# list FLAG...: runs go list on the packages, each in its own module.
list() {
	local rest=$packages module selected
	for module in $(scripts/modules.sh | sort -r); do
		selected=$(sed -nE "s#^$module(/|\$)#./#p" <<<"$rest")
		[ -z "$selected" ] || xargs go list -C "$module" "$@" <<<"$selected" || return
		rest=$(sed -E "\#^$module(/|\$)#d" <<<"$rest")
	done
}

# The servers are installed once, before several packages need them. Redis may need root, so it comes before any build.
scripts/redis-server.sh >/dev/null
scripts/nats-server.sh >/dev/null

# Kafka is slow to start, so the selected packages share one cluster, if any of them needs it.
if [ -z "${REDELIVER_TEST_KAFKA_BROKERS-}" ] && list -test -deps | grep /kafkatest$ >/dev/null; then
	go build -o bin/withkafka ./internal/testkit/kafkatest/withkafka
	exec bin/withkafka -nodes "${REDELIVER_TEST_KAFKA_NODES:-1}" scripts/test.sh "$@"
fi

TF_ACC_TERRAFORM_PATH=$(scripts/terraform.sh)
export TF_ACC=1 TF_ACC_TERRAFORM_PATH CHECKPOINT_DISABLE=1
unset TF_CLI_CONFIG_FILE
# Queries and actions take Terraform 1.14. Beside an older one, their tests are skipped, or get conda-forge's in CI.
if [ -n "${CI-}" ] && [ -z "${REDELIVER_TEST_NEWER_TERRAFORM-}" ] && command -v micromamba >/dev/null; then
	newer=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/terraform-1.15.5
	export REDELIVER_TEST_NEWER_TERRAFORM=$newer/bin/terraform
	[ -x "$REDELIVER_TEST_NEWER_TERRAFORM" ] || micromamba create -y -q -p "$newer" -c conda-forge terraform=1.15.5
fi
# Every terraform ends before collecting garbage pays: that is a fifth of its CPU time.
export GOGC=${GOGC:-400}
# Tests build the provider and the command several times. Without symbol tables, each link takes a third less time.
GOFLAGS="-ldflags=-s $(go env GOFLAGS)"
export GOFLAGS

# One seed for the random choices of all packages: REDELIVER_TEST_SEED=N make test-brokers repeats them.
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$((RANDOM << 15 | RANDOM))}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
if [ "$(basename "$TF_ACC_TERRAFORM_PATH")" = tofu ]; then
	export TF_ACC_PROVIDER_HOST=registry.opentofu.org TF_ACC_PROVIDER_NAMESPACE=hashicorp
fi

echo "compiling the tests; that takes some minutes the first time ..."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/" ./internal/testkit/gotest
mkdir -p bin
results=$PWD/bin/test-brokers.txt
: >"$results"

# Many packages run the same two programs. They have the newest versions, as in a release.
if grep -qE 'provider$|/(command|suites)(/|$)' <<<"$packages"; then
	GOWORK=off go build -modfile=tools/newest.mod -o "$work/" . ./cmd/redeliver
	export REDELIVER_SEARCH_PROVIDER=${REDELIVER_SEARCH_PROVIDER:-$work/terraform-provider-redeliver}
	export REDELIVER_SEARCH_COMMAND=${REDELIVER_SEARCH_COMMAND:-$work/redeliver}
fi

[ -z "${RACE-}" ] || export CGO_ENABLED=1
# Before the tests: two that start at the same time would both compile what they have in common.
code=0
list -export -test -deps -f '' ${RACE:+-race} >/dev/null || code=$?

# run N FLAG...: runs the jobs in the standard input, N at a time.
run() {
	local flags
	flags=$(printf '%q ' -vet=off ${RACE:+-race} "${@:2}")
	xargs -r -P "$1" -L 1 bash -c "'$work/gotest' '$results' -C \"\$@\" $flags ." bash
}
# in_order PATTERN...: prints the jobs in the standard input that match each pattern in turn.
in_order() {
	local rest pattern
	rest=$(cat)
	for pattern; do
		grep -E "^[^ ]*($pattern)( |\$)" <<<"$rest" || :
		rest=$(sed -E "\#^[^ ]*($pattern)( |\$)#d" <<<"$rest")
	done
}
# Tests of time bounds and of clusters fail if Terraform starves them, so the packages that drive it run first. In
# both phases the longest packages start first, and the short ones fill the gaps at the end. Each package waits much of
# its time, so there is one more than there are processors.
heavy='provider|/compat|/manual|/tutorial|/imports|/language|/planreview|/browser|/(apply|drift)search/[a-z]*'
processors=$(getconf _NPROCESSORS_ONLN)
in_order '/rmqprovider|/applysearch/rabbitmq' '/(sqs|kafka)provider|/applysearch/[a-z]*' \
	'/browser|/language|/compat|/tutorial' "$heavy" <<<"$jobs" |
	run $((processors + 1)) "$@" || code=$?
sed -E "\#^[^ ]*($heavy)( |\$)#d" <<<"$jobs" |
	in_order '/redeliver/(kafka|rabbitmq|redis)' '/command(search|/consume|/kafka)?' \
		'/redeliver/(nats|sqs)|/migration|/rmqadmin|/fields|/following|/command/(nats|redis)' '/amqp|transfer' '[^ ]' |
	run $((processors + 1)) "$@" || code=$?

echo "$("$work/gotest" "$results"); bin/test-brokers.txt has each result"
if [[ $* = *-run* && $code = 0 ]] && ! grep -qv '^cpu ' "$results"; then
	echo "test.sh: no test matches $*. Check the name in TESTFLAGS." >&2
	exit 1
fi
exit "$code"
