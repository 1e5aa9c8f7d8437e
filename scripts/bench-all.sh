#!/usr/bin/env bash
# bench-all.sh DIR [PATTERN]
#
# Measures everything in docs/performance.md, one step after another, and generates that page from bench/*.json. The
# results files go to DIR, and each step's output to bin/bench-logs. PATTERN is a regular expression that selects steps
# by name. Every step runs, even if an earlier one failed.
set -euo pipefail
cd "$(dirname "$0")/.."

dir=${1:?usage: bench-all.sh DIR [PATTERN]} pattern=${2:-.} logs=bin/bench-logs failed=
mkdir -p "$dir" "$logs"

# measure NAME TARGET [FLAG]... writes DIR/NAME.json.
measure() {
	local name=$1 target=$2 flags=${*:3} start=$SECONDS
	[[ $name =~ $pattern ]] || return 0

	echo "=== $name: make $target BENCHFLAGS=\"$flags\""
	make --no-print-directory "$target" BENCHFLAGS="$flags -o '$dir/$name.json'" 2>&1 | tee "$logs/$name.log" ||
		failed="$failed $name"
	echo "=== $name: $((SECONDS - start)) s"
}

features='^(healthy_among_failing|republish_retry_same_work|publish_concurrent|ack_.*_telemetry|duplicate_guard)'

measure waiting bench-waiting -body 1,100
measure deploy bench-deploy
measure network bench-network -rtt 2,20 -handler 64x10 -who default,peer,unbounded
measure rabbitmq bench -runs 5 -only ^default_settings
measure nats bench-nats -runs 5
measure redis bench-redis -runs 5
measure kafka bench-kafka -runs 5
measure results bench -runs 3 -only "'$features'"
measure memory bench-memory -backlog 100000
measure topics bench-memory -only "'many topics'"
measure outage bench-outage
measure sqs bench-sqs
measure service bench-service
measure batch bench-batch
measure keys bench-keys
measure sidecar bench-sidecar -runs 5 -messages 10000
measure dlq bench-dlq
measure scale bench-scale
measure status bench-status
measure provider bench-provider -topics 100
measure bulk bench-provider -bulk-only -topics 40

if [ -n "$failed" ]; then
	echo "bench-all: failed:$failed; see $logs" >&2
	exit 1
fi
go generate ./internal/gen/benchtables
