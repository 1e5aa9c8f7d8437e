package brokers

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var allRoles = []topology.Role{topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter, topology.RoleParked}

func redeployExample(r topology.Redeploy) []topology.Finding {
	if r.Order == topology.RedeployNotNeeded {
		return nil
	}
	return []topology.Finding{{
		Title: r.Title, Effect: topology.Sentences(slices.Concat(r.Effects, r.Pause)...),
		Cause: topology.Sentences(r.Reasons...), Fix: topology.Sentences(r.Steps...),
	}}
}

func addDrift(examples *findingtest.Examples, differences []topology.Difference) {
	for _, d := range differences {
		examples.Add(d.Drift())
	}
}

func TestExamplesOfRabbitMQSettings(t *testing.T) {
	t.Parallel()
	drift := findingtest.Collect(t, "RabbitMQ: drifted arguments")
	edits := findingtest.Collect(t, "RabbitMQ: edited arguments")

	queue := func(role topology.Role, key string, value any) rmqtopology.Queue {
		arguments := topology.Arguments{rmqtopology.ArgQueueType: "quorum"}
		if role != topology.RoleDeadLetter {
			arguments[rmqtopology.ArgDeadLetterExchange] = "orders-retry"
		}

		arguments[key] = value
		maps.DeleteFunc(arguments, func(_ string, v any) bool { return v == nil })
		return rmqtopology.Queue{Role: role, Name: "orders", Type: rmqtopology.Quorum, Arguments: arguments}
	}
	compare := func(role topology.Role, key string, from, to any) {
		before, after := queue(role, key, from), queue(role, key, to)
		around := rmqtopology.Surroundings{Version: "4.3.6"}
		live := rmqtopology.LiveQueue{Type: after.Type, Durable: true, Arguments: after.Arguments, Surroundings: around}
		addDrift(drift, rmqtopology.DiffQueue(before, live))

		for _, d := range rmqtopology.Edit(rmqtopology.Version{Queue: before}, rmqtopology.Version{Queue: after}, "") {
			edits.Add(d.Edit())
		}
	}

	for key, value := range (topology.Arguments{
		"x-message-ttl": int64(1500), "x-max-length": int64(1000), "x-max-length-bytes": int64(4096),
		"x-overflow": "reject-publish", "x-expires": int64(60_000), "x-dead-letter-exchange": "failures",
		"x-dead-letter-routing-key": "failed", "x-dead-letter-strategy": "at-least-once", "x-delivery-limit": int64(3),
		"x-max-priority": int64(5), "x-single-active-consumer": true, "x-consumer-timeout": int64(60_000),
		"x-delayed-retry-type": "all", "x-quorum-initial-group-size": int64(5), "x-queue-leader-locator": "balanced",
		"x-vendor": "on",
	}) {
		compare(topology.RoleWork, key, nil, value)
		compare(topology.RoleWork, key, value, nil)
	}
	for _, role := range []topology.Role{topology.RoleHold, topology.RoleDeadLetter} {
		compare(role, "x-message-ttl", int64(1000), int64(1500))
		compare(role, "x-max-length", int64(1000), int64(10))
	}
}

func TestExamplesOfRabbitMQObjects(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: missing and recreated objects")

	for _, c := range []topology.Convention{topology.Redeliver, topology.Shove, topology.Custom} {
		examples.Add(rmqtopology.MissingExchangeEffect(c))
		for _, role := range allRoles {
			examples.Add(rmqtopology.MissingQueueEffect(c, role))
		}
	}
	binding := rmqtopology.Binding{Source: "events", Destination: "orders"}
	examples.Add(rmqtopology.Objects{}.MissingBindingEffect(topology.Custom, binding))
	examples.Add(judge.TransientExchange("3.10.8", "events")...)

	binding.RoutingKey = "order.*"
	examples.Add(judge.Source("4.3.6", binding, rmqtopology.ExchangeProperties{Type: "direct", Durable: true})...)

	work := rmqtopology.Queue{Name: "orders", Type: rmqtopology.Quorum}
	examples.Add(judge.OneReplica("/", work, []string{"a"}, []string{"a", "b", "c"})...)

	hold := judge.Queue{Queue: rmqtopology.Queue{Role: topology.RoleHold, Name: "orders-hold-5s"}}
	examples.Add(hold.Consumers("/", []string{"worker"})...)

	settings := func(string) topology.Arguments {
		return topology.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders"}
	}
	work.Role = topology.RoleWork
	looping := judge.Topic{
		VHost: "/", Objects: rmqtopology.Objects{Queues: []rmqtopology.Queue{work}}, Settings: settings,
		Routes: routes.New(routes.VHost{Queues: []rmqtopology.Queue{work}}),
	}
	examples.Add(looping.Cycles()...)

	for _, b := range []rmqtopology.Backlog{
		{},
		{IsDiscarded: true},
		{IsMoved: true},
		{IsMoved: true, IsStream: true},
		{IsMoved: true, Role: topology.RoleHold},
		{IsMoved: true, HasNewLimit: true},
		{IsMoved: true, MayBeDiscarded: true},
		{IsMoved: true, MayLoseByName: true},
	} {
		examples.Add(b.Effect())
	}
}

func TestExamplesOfSQS(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: drifted and missing queues")

	const redrive = `{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:123456789012:orders-dlq","maxReceiveCount":11}`
	for key, value := range map[string]string{
		"VisibilityTimeout": "5", "DelaySeconds": "9", "MessageRetentionPeriod": "60", "MaximumMessageSize": "1024",
		"ReceiveMessageWaitTimeSeconds": "20", "KmsMasterKeyId": "alias/orders", "RedrivePolicy": redrive,
		"RedriveAllowPolicy": `{"redrivePermission":"denyAll"}`,
	} {
		addDrift(examples, sqstopology.DiffAttributes(sqstopology.Attributes{}, sqstopology.Attributes{key: value}))
	}
	addDrift(examples, sqstopology.DiffAttributes(sqstopology.Attributes{"RedrivePolicy": redrive},
		sqstopology.Attributes{}))

	const fromSNS = `{"Statement":[{"Effect":"Allow",` +
		`"Principal":{"Service":"sns.amazonaws.com"},"Action":"sqs:SendMessage"}]}`
	examples.Add(sqstopology.AuditSenders("orders",
		sqstopology.Attributes{"Policy": fromSNS, "KmsMasterKeyId": "alias/aws/sqs"})...)
	examples.Add(sqstopology.MissingQueue("orders-dlq", topology.RoleDeadLetter))
	for _, role := range allRoles {
		examples.Add(topology.Finding{Effect: sqstopology.DeletionEffect(role)})
	}
}

func TestExamplesOfNATS(t *testing.T) {
	t.Parallel()
	type settings = topology.JetStreamSettings
	examples := findingtest.Collect(t, "NATS: drift and audit")

	stream := settings{
		"subjects": "other", "retention": "interest", "storage": "memory", "discard": "old", "num_replicas": "3",
		"max_age": "1m", "max_msgs": "10", "max_bytes": "4096", "max_msg_size": "1024", "max_msgs_per_subject": "5",
		"duplicate_window": "1s", "no_ack": "true", "sealed": "true", "deny_delete": "true", "deny_purge": "true",
	}
	consumer := settings{
		"ack_policy": "none", "ack_wait": "1s", "max_ack_pending": "1", "replay_policy": "original", "max_deliver": "3",
		"filter_subjects": "other", "backoff": "1s", "inactive_threshold": "1m", "headers_only": "true",
	}
	addDrift(examples, natstopology.Stream.Diff(settings{}, stream))
	addDrift(examples, natstopology.Consumer.Diff(settings{}, consumer))
	examples.Add(natstopology.AuditStream("orders", stream, 0)...)
	examples.Add(natstopology.AuditStream("orders", settings{"subjects": natstopology.DeletingSubject("orders")}, 1)...)
	examples.Add(natstopology.AuditConsumer("orders", "workers", consumer)...)
	examples.Add(natstopology.ConsumerHazards("orders", "workers", consumer)...)

	examples.Add(natstopology.ReplicaHazards("orders", stream, "orders-dlq", settings{"num_replicas": "1"})...)
	examples.Add(natstopology.Judge(natstopology.LiveQueue{
		Role: topology.RoleWork, Want: topology.JetStreamQueue{Stream: "orders", Consumer: "workers", Existing: true},
		Stream: natstopology.Stream.Write(nil, settings{"no_ack": "true"}), Consumer: natstopology.Consumer.Write(nil, nil),
		Consumers: 1, IsPaused: true,
	}).Hazards...)

	examples.Add(natstopology.MissingStreamHazard(topology.RoleWork, "orders"))
	examples.Add(natstopology.MissingStreamHazard(topology.RoleDeadLetter, "orders-dlq"))
	examples.Add(natstopology.DeletedConsumerEffect("limits", natstopology.DeliverNew))
	for _, retention := range []string{"", "limits", "interest", "workqueue"} {
		examples.Add(natstopology.DeletedConsumerEffect(retention, natstopology.DeliverAll))
	}
}

func TestExamplesOfRedisAndKafka(t *testing.T) {
	t.Parallel()
	redis := findingtest.Collect(t, "Redis: missing and expiring objects")
	kafka := findingtest.Collect(t, "Kafka: drifted and missing topics")

	redis.Add(topology.Finding{Effect: redistopology.DeletedGroupEffect})
	expiry := redistopology.AuditStream(redistopology.Stream{Name: "orders", Expiry: time.Hour}, "")
	redis.Add(append(redistopology.HazardsOf(expiry), expiry...)...)
	for _, role := range allRoles {
		redis.Add(topology.Finding{Effect: redistopology.DeletedStreamEffect(role)})
		kafka.Add(topology.Finding{Effect: kafkatopology.DeletionEffect(kafkatopology.Use{Role: role})})
	}

	for key, values := range map[string][2]string{
		"retention.ms": {"604800000", "1500"}, "retention.bytes": {"-1", "4096"}, "cleanup.policy": {"delete", "compact"},
		"max.message.bytes": {"1048588", "1024"}, "partitions": {"6", "12"},
	} {
		topic := kafkatopology.Topic{Name: "orders", Configs: map[string]string{key: values[1]}}
		kafka.Add(topic.Difference(key, values[0], values[1]).Drift())
	}
	kafka.Add(kafkatopology.AuditBacklog(kafkatopology.Topic{Name: "orders"}, "workers", 7)...)
}

func TestEveryRuleHasAnExample(t *testing.T) {
	t.Parallel()
	examples, err := os.ReadFile(findingtest.Path())
	if err != nil {
		t.Fatal(err)
	}

	rules := slices.Concat(
		sqstopology.HazardRules(), natstopology.HazardRules(), redistopology.HazardRules(), kafkatopology.HazardRules())
	for _, rule := range audit.Rules() {
		rules = append(rules, string(rule))
	}
	for _, rule := range judge.DriftRules() {
		rules = append(rules, rule.Name)
	}

	for _, rule := range rules {
		// These findings repeat a provider's refusal, and have no text of their own.
		isRefusal := slices.Contains(
			[]string{kafkatopology.HazardUnrepaired, string(redistopology.RuleUnusable), judge.RuleRoute}, rule)
		if rule != "" && !isRefusal && !regexp.MustCompile(`\n\[`+regexp.QuoteMeta(rule)+`[] ]`).Match(examples) {
			t.Errorf("rule %s has no example", rule)
		}
	}
}
