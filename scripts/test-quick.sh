#!/usr/bin/env bash
# test-quick.sh [FLAG]...
#
# Runs go test with these flags: the tier "quick" of internal/testkit/testtier, on the broker that withbroker has
# started. Like the demo, it needs only Go, RabbitMQ and Terraform. It uses the programs' versions of all modules, so
# that it compiles nothing that the demo or make install has compiled.
set -euo pipefail
cd "$(dirname "$0")/.."

terraform=$(scripts/terraform.sh)
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$((RANDOM << 15 | RANDOM))}
echo "REDELIVER_TEST_SEED=$REDELIVER_TEST_SEED"
GOWORK=$(scripts/workspace.sh)
export GOWORK
export REDELIVER_TEST_TIER=quick TF_ACC_TERRAFORM_PATH=$terraform

# Each line has a package and one of its test files.
# shellcheck disable=SC2016 # a Go template
each_file='{{$.ImportPath}} {{$.Dir}}/{{println .}}'
files=$(go list -f "{{range .TestGoFiles}}$each_file{{end}}{{range .XTestGoFiles}}$each_file{{end}}" work)
# calling MARK: prints the packages whose TestMain calls this function of testtier.
calling() {
	local package file
	while read -r package file; do
		! grep -q "^[[:space:]]*testtier\.$1()" "$file" || echo "$package"
	done <<<"$files"
}
main_path=$(calling MainPath)
others=$(cut -d ' ' -f 1 <<<"$files" | uniq | grep -vxF -e "$main_path" -e "$(calling OnServers)")

echo "compiling the tests; that takes some minutes the first time ..."
go build -ldflags=-s -o bin/test/ . ./cmd/redeliver ./internal/testkit/gotest
export REDELIVER_SEARCH_PROVIDER=$PWD/bin/test/terraform-provider-redeliver
export REDELIVER_SEARCH_COMMAND=$PWD/bin/test/redeliver
results=$PWD/bin/test-quick.txt
: >"$results"
gotest() { bin/test/gotest "$results" -vet=off -ldflags=-s "$@"; }

code=0
# The tests on the broker mostly wait. They are compiled first, because two runs would both compile what they share.
# shellcheck disable=SC2086 # lists of packages
{
	go list -export -test -deps $main_path >/dev/null
	gotest "$@" $main_path &
	gotest "$@" $others || code=1
}
wait $! || code=1

# The tests that never started count as left out.
bin/test/gotest "$results" -rest <<<"$files"

echo "$(bin/test/gotest "$results"); make test-brokers runs the rest"
exit "$code"
