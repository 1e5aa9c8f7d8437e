package language

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	server := httptest.NewServer(sqsService)
	defer server.Close()
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_SQS", "AWS_ENDPOINT_URL_STS"} {
		_ = os.Setenv(name, server.URL)
	}
	_ = os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	tftest.Main(m)
}

var sqsService = fake.New()

var brokers = map[string]func(*estate){
	"rabbitmq": onRabbitMQ, "sqs": onSQS, "nats": onNATS, "redis": onRedis, "kafka": onKafka,
}

// cannotDrift is the part of [estate.cannotDrift] that the brokers share.
const cannotDrift = `name topic convention consumer_group dead_letter_queue parked_queue hold_queues delays
	acknowledge_warnings adopt_existing allow_message_loss delete_non_empty dead_letter_via park paused start_at
	retry retry.strategy retry.max_retries retry.delays retry.give_up_after retry.jitter
	timeouts timeouts.create timeouts.update timeouts.delete existing_stream `

func connect[C any, R redeliver.Runner](
	e *estate, consume func(context.Context, C) (R, error), publish func(context.Context, C) (redeliver.Publisher, error),
	config func(redeliver.Manifest, redeliver.Handler) C,
) {
	e.publisher = func(m redeliver.Manifest) (redeliver.Publisher, error) { return publish(e.t.Context(), config(m, nil)) }
	e.consumer = func(m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
		return consume(e.t.Context(), config(m, h))
	}
}

func (e *estate) addLadder() {
	e.base["hold_ladder"] = attributes{"topic": `"NAME"`, "delays": `["5s"]`}
	maps.Copy(e.base["topic"],
		attributes{"hold_queues": "@hold_ladder.queues", "retry.strategy": `"republish"`, "retry.delays": ""})
}

func onRabbitMQ(e *estate) {
	b := rmqtest.Shared(e.t)
	e.Provider = fmt.Sprintf(
		`rabbitmq = { endpoints = [%q], amqp_endpoints = ["amqp://%s"], username = %q, password = %q }`,
		b.ManagementURL(), b.Address(), b.Username(), b.Password())
	e.t.Cleanup(func() {
		rmqtest.Request(e.t, b, http.MethodDelete, "/api/vhosts/"+e.name, nil)
		rmqtest.Request(e.t, b, http.MethodDelete, "/api/users/"+e.name, nil)
	})
	connect(e, rabbitmq.Open, rabbitmq.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) rabbitmq.Config {
		return rabbitmq.Config{URL: b.AMQPURL(e.name), Manifest: m, Handler: h}
	})
	e.addLadder()
	e.routingKey, e.base["topic"]["bindings"] = "order", `[{ exchange = "amq.topic", routing_key = "order" }]`
	maps.Copy(e.base, resources{
		"vhost": {"name": `"NAME"`}, "user": {"name": `"NAME"`}, "exchange": {"name": `"events"`, "type": `"topic"`},
		"binding":     {"source": `"amq.direct"`, "destination": "@topic.name"},
		"policy":      {"name": `"logs"`, "pattern": `"^logs"`, "definition": `{ max-length = 10 }`},
		"permissions": {"user": "@user.name", "grants": `[{ manifest = @topic.manifest, roles = ["consumer"] }]`},
	})
	e.base["parked_queue"]["settings_via"] = `"policy"`
	for _, values := range e.base {
		values["vhost"] = "@vhost.name"
	}
	inPlace := func(more attributes) attributes {
		values := attributes{"hold_queues": "null", "retry.strategy": "null", "retry.delays": `["5s"]`}
		maps.Copy(values, more)
		return values
	}
	rabbitKit := inPlace(attributes{
		"topic convention": `"rabbitkit"`, "dead_letter_queue convention": `"rabbitkit"`, "parked_queue": "null",
		"topic queue_type": `"classic"`, "dead_letter_queue work_queue_type": `"classic"`,
	})
	e.drifts = []drift{
		{inPlace(nil), attributes{
			"extra_arguments": `{ x-max-length = 5000 }`, "exchange extra_arguments": `{ alternate-exchange = "amq.fanout" }`,
			"delivery_limit": "70", "sequenced": "true", "topic bindings": "[]", "type": `"direct"`, "durable": "false",
			"auto_delete": "true", "internal": "true", "pattern": `"^traces"`, "definition": "{ max-length = 20 }",
			"priority": "3", "apply_to": `"all"`, "tags": `["monitoring"]`, "description": `"edited"`,
		}},
		{
			inPlace(attributes{"max_length": "5000", "max_length_bytes": "900000", "message_ttl": `"1d"`, "retention": `"14d"`}),
			attributes{
				"max_length": "7000", "max_length_bytes": "800000", "message_ttl": `"2d"`, "retention": `"30d"`,
				"delivery_limit": "70",
			},
		},
		{rabbitKit, attributes{"max_priority": "5"}},
		{rabbitKit, attributes{"topic queue_type": `"quorum"`, "dead_letter_queue work_queue_type": `"quorum"`}},
	}
	e.cannotDrift = `vhost user source destination destination_type routing_key arguments sequence_shards jitter_shards
		jitter_factor allow_default_exchange_loss delete_in_use exclusive_bindings ignore_arguments merge_policy
		on_argument_change settings_via password_wo password_wo_version retry.hold_from retry.last_delay_repeats`
	// A list of grants cannot describe other patterns, so an apply restores them.
	e.cannotDrift += " grants"
	if !rmqtopology.AtLeast(b.Version(), rmqtopology.BrokerDelayedSince) {
		e.cannotDrift += " retry.delay_min retry.delay_max default_queue_type deletion_protection"
		return
	}
	e.drifts = append(e.drifts, drift{
		inPlace(attributes{
			"retry.strategy": `"broker_delayed"`, "retry.delays": "null", "retry.delay_min": `"1s"`, "retry.delay_max": `"60s"`,
			"topic settings_via": `"arguments"`, "default_queue_type": `"classic"`, "deletion_protection": "true",
		}),
		attributes{
			"retry.delay_min": `"2s"`, "retry.delay_max": `"2m"`, "default_queue_type": `"quorum"`,
			"deletion_protection": "false",
		},
	})
}

func onSQS(e *estate) {
	e.Provider = fmt.Sprintf(`sqs = { endpoint = %q, region = %q, account_id = %q, access_key = "a", secret_key = "b" }`,
		os.Getenv("AWS_ENDPOINT_URL"), fake.Region, fake.Account)
	connect(e, sqs.Open, sqs.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) sqs.Config {
		return sqs.Config{Client: sqsService.Client(), Manifest: m, Handler: h}
	})
	policy := func(account string) string {
		return `jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "sqs:SendMessage", ` +
			`Resource = "*", Principal = { AWS = "arn:aws:iam::` + account + `:root" } }] })`
	}
	e.drifts = []drift{
		{
			attributes{"visibility_timeout": `"60s"`, "tags": `{ team = "a" }`, "policy": policy("111111111111")},
			attributes{
				"visibility_timeout": `"2m"`, "retention": `"10d"`, "delay": `"5s"`, "receive_wait": `"3s"`,
				"max_message_size": "4096", "encryption": `"none"`, "tags": `{ team = "b", owner = "c" }`,
				"policy": policy("222222222222"), "retry.max_retries": "7", "dead_letter_queue allowed_sources": `"all"`,
			},
		},
		{attributes{"fifo": "true"}, attributes{
			"content_based_deduplication": "true", "deduplication_scope": `"messageGroup"`,
			"throughput_limit": `"perMessageGroupId"`, "kms_key": `"alias/orders"`, "kms_data_key_reuse": `"10m"`,
			"dead_letter_queue source_queues": `["NAME.fifo", "other.fifo"]`,
		}},
		{
			attributes{"dead_letter_queue": "null", "allow_message_loss": "true"},
			attributes{"dead_letter_queue source_queue": `"other"`},
		},
	}
	e.cannotDrift = "fifo handler_timeout dead_letter_kms_key parked_kms_key"
}

func onNATS(e *estate) {
	url := natstest.New(e.t, natstest.Options{}).URL()
	e.Provider = fmt.Sprintf("nats = { url = %q }", url)
	connect(e, nats.Open, nats.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) nats.Config {
		return nats.Config{URL: url, Manifest: m, Handler: h}
	})
	e.drifts = []drift{{attributes{"ack_wait": `"60s"`, "delete_non_empty": "true"}, attributes{
		"ack_wait": `"2m"`, "max_ack_pending": "77", "max_age": `"30d"`, "max_bytes": "9000000", "max_messages": "900",
		"max_message_size": "90000", "duplicate_window": `"5m"`, "subjects": `["NAME", "other"]`, "storage": `"memory"`,
		"extra_consumer_settings": `{ max_deliver = "100" }`,
	}}}
	// The attribute replicas needs a cluster. It shares its code with the limits.
	e.cannotDrift = "consumer deliver_policy replicas"
}

func onRedis(e *estate) {
	url := redistest.New(e.t, redistest.Options{}).URL()
	e.Provider = fmt.Sprintf("redis = { url = %q }", url)
	connect(e, redis.Open, redis.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) redis.Config {
		return redis.Config{URL: url, Manifest: m, Handler: h}
	})
	e.cannotDrift = "group body_field keep_acked lease"
}

func onKafka(e *estate) {
	cluster := kafkatest.Shared(e.t)
	e.name = cluster.Name(e.t)
	e.Provider = fmt.Sprintf("kafka = { brokers = %q }", cluster.Address())
	connect(e, kafka.Open, kafka.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) kafka.Config {
		return kafka.Config{Brokers: cluster.Config().Brokers, Manifest: m, Handler: h}
	})
	e.addLadder()
	e.drifts = []drift{{
		attributes{
			"allow_message_loss": "true", "topic retention": `"168h"`, "partitions": "1", "retry.jitter": "0.1",
			"extra_configs": `{ "segment.ms" = "3600000" }`, "replay_extra_configs": `{ "segment.ms" = "3600000" }`,
		},
		attributes{
			"retention": `"30d"`, "replay_retention": `"40d"`, "max_message_bytes": "2000000", "partitions": "2",
			"extra_configs": `{ "segment.ms" = "7200000" }`, "replay_extra_configs": `{ "segment.ms" = "9200000" }`,
		},
	}}
	e.cannotDrift = "existing group_id replay_topic sequenced replication_factor"
}
