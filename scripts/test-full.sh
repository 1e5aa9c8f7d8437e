#!/usr/bin/env bash
# test-full.sh [PART]...
#
# Runs the named parts of the release gate, or all of them, and prints the time of each. Each part changes one thing
# about .ci/run, and repeats the tests that this can affect. "make test-full" calls it. With "list" it prints the parts.
set -euo pipefail
cd "$(dirname "$0")/.."

# CI has a fixed seed. The gate draws a new one.
export REDELIVER_TEST_SEED=${REDELIVER_TEST_SEED:-$((RANDOM << 15 | RANDOM))}

parts='long seeds-library seeds-rest seeds-apply race rabbitmq-3.10 rabbitmq-4.0 kafka emulators clients tofu interop install soak'
parts+=' kubernetes drift demos site'
sampled='testtier.Size testtier.Sample testtier.Cases testtier.IsFull -testtier.Full'
on_rabbitmq='rmqtest.Shared rmqtest.Dedicated rmqtest.Cluster'

# run ARG...: runs make. A part continues after a failure.
run() { make --no-print-directory "$@" || result=FAILED; }
tests() { run test-brokers RABBITMQ=4.3 "$@"; }
# internal_except_searches prints the directories of internal, without the apply search and the drift search.
internal_except_searches() {
	git ls-files 'internal/*_test.go' ':!internal/suites/applysearch' ':!internal/suites/driftsearch' |
		sed 's|^|./|; s|/[^/]*$||' | sort -u | xargs
}
# with_older_clients prints the packages of the brokers whose client is older in go.mod than in tools/newest.mod.
with_older_clients() {
	local pair
	for pair in rabbitmq=amqp091-go sqs=github.com/aws/ nats=nats-io/ redis=go-redis kafka=franz-go; do
		[ "$(grep "${pair#*=}" go.mod)" = "$(grep "${pair#*=}" tools/newest.mod)" ] ||
			printf './redeliver/%s... ./internal/broker/%s/... ' "${pair%=*}" "${pair%=*}"
	done
}

part() {
	case $1 in
	long) tests REDELIVER_TEST_FULL=1 USING=testtier.Full ;;
	seeds-library) tests REDELIVER_TEST_FULL=1 USING="$sampled" PACKAGES=./redeliver/... ;;
	seeds-rest) tests REDELIVER_TEST_FULL=1 USING="$sampled" PACKAGES="$(internal_except_searches)" ;;
	seeds-apply) # only NATS samples its cases
		tests REDELIVER_TEST_FULL=1 PACKAGES=./internal/suites/applysearch/... \
			TESTFLAGS="-run 'TestApply/(search|cluster)'"
		tests REDELIVER_TEST_FULL=1 PACKAGES=./internal/suites/applysearch/nats TESTFLAGS='-run TestApply/cases'
		;;
	drift)
		run explore-drift RABBITMQ=4.3
		run explore-drift RABBITMQ=3.10 BROKER=rabbitmq
		;;
	race) # the packages whose goroutines share memory
		# These tests run alone, because the detector slows them down. The requests of the first wait behind 640 MB of
		# messages. The second counts the fetches of a fast consumer, and a slow consumer makes smaller ones.
		# The third moves 45 MB twice within one request of an operator.
		large="'TestTopicsWithLargeBacklogs|TestABacklogNeedsFewFetches|TestOperatorDeadLettersLargeRetries'"
		tests RACE=1 PACKAGES="./redeliver/... ./internal/consumer/... ./internal/publisher ./internal/follow \
			./internal/broker/... ./internal/ops/... ./internal/exporter ./internal/sidecar/... ./internal/web \
			./internal/testkit/conformance ./internal/testkit/consumersearch ./internal/suites/nested/telemetry" \
			TESTFLAGS="-skip $large"
		tests RACE=1 PACKAGES=./redeliver/nats TESTFLAGS="-run $large"
		tests RACE=1 PACKAGES=./redeliver/kafka TESTFLAGS="-run $large"
		tests RACE=1 PACKAGES=./redeliver/rabbitmq TESTFLAGS="-run $large"
		tests RACE=1 PACKAGES=./internal/provider/... TESTFLAGS="-run 'Lifecycle|EndToEnd|ShareTheirReads|SQSQueues'"
		;;
	rabbitmq-3.10)
		tests RABBITMQ=3.10 USING="$on_rabbitmq" PACKAGES="./redeliver/... $(internal_except_searches)"
		tests RABBITMQ=3.10 PACKAGES=./internal/suites/applysearch/rabbitmq
		tests RABBITMQ=3.10 PACKAGES=./redeliver/rabbitmq REDELIVER_TEST_FULL=1 TESTFLAGS='-run WaitForATakeover'
		;;
	rabbitmq-4.0) # it lies between the other two series; the part tofu runs the provider on it
		tests RABBITMQ=4.0 USING="$on_rabbitmq" \
			PACKAGES='./redeliver/rabbitmq ./internal/broker/rabbitmq/... ./internal/ops/rmqops'
		;;
	kafka) run test-kafka ;;
	emulators)
		elasticmq=$(scripts/elasticmq.sh) || result=FAILED
		moto=$(scripts/moto.sh) || result=FAILED
		tests USING='sqstest.Moto sqstest.ElasticMQ' REDELIVER_TEST_ELASTICMQ="$elasticmq" REDELIVER_TEST_MOTO="$moto"
		;;
	clients)
		run test-clients PACKAGES="./internal/consumer/... $(with_older_clients)"
		run test-amqp
		;;
	tofu) run test-tofu RABBITMQ=4.0 ;;
	interop) run test-interop ;;
	install) run --keep-going lint-workflows test-install ;;
	soak) run soak ;;
	demos) run --keep-going demo-sqs demo-nats demo-redis demo-kafka ;;
	site) run site ;;
	kubernetes)
		programs=${REDELIVER_TEST_KUBERNETES:-$(scripts/kubernetes.sh)} || result=FAILED
		run test-interop REDELIVER_TEST_KUBERNETES="$programs" TESTFLAGS='-run TestKubernetes'
		;;
	esac
}

selected=${*:-$parts}
if [ "${1-}" = list ]; then
	tr ' ' '\n' <<<"$parts"
	exit
fi
for name in $selected; do
	[[ " $parts " = *" $name "* ]] || {
		echo "test-full.sh: there is no part \"$name\". Choose from: $parts" >&2
		exit 2
	}
done
summary=
for name in $selected; do
	echo "=== $name"
	start=$SECONDS result=passed
	part "$name"
	summary+="=== $name: $result in $((SECONDS - start)) s"$'\n'
done
printf '\n%s' "$summary"
[[ $summary != *FAILED* ]]
