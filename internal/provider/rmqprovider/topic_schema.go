package rmqprovider

import (
	"context"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

func (*topicResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A topic: one logical stream of one message type. It manages the work queue that applications consume, " +
			"with its dead-letter route, delivery limit and bindings. Consumers read their configuration from its `manifest`.",
		Attributes: partAttributes("the work queue", "VHOST/TOPIC?convention=...&consumer_group=...", map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Required: true, Validators: tfutil.NameValidators("topic"),
				MarkdownDescription: "The topic's name, which is also its work queue's. Changing it moves the bindings and messages to a new queue.",
			},
			"queue_type": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.OneOf([]topology.QueueType{rmqtopology.Quorum, rmqtopology.Classic}),
				MarkdownDescription: "The work queue's type, `quorum` or `classic`, which you can choose under `custom`, `acemq` and `rabbitkit`. " +
					"Defaults to the convention's type, and to `classic` under `custom`. Changing it recreates the queue.",
			},
			"dead_letter_queue": schema.StringAttribute{
				Optional: true, Validators: tfutil.NameValidators("dead-letter queue"),
				MarkdownDescription: "The queue for messages that failed permanently: the `name` of a `redeliver_rabbitmq_dead_letter_queue`. " +
					"Required unless `allow_message_loss` is true. Changing it recreates the work queue, " +
					"unless `settings_via = \"policy\"`.",
			},
			"parked_queue": schema.StringAttribute{
				Optional: true, Validators: tfutil.NameValidators("parked queue"),
				MarkdownDescription: "The queue for messages that consumers cannot read: the `name` of a `redeliver_rabbitmq_parked_queue`.",
			},
			"hold_queues": schema.ListNestedAttribute{
				Optional: true, // it may be empty, like the queues of a mocked ladder
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					// delay and name are required, but the plan checks that. If the schema required them, the
					// framework would refuse an element that is not known yet, such as ladder.queues[0].
					"delay": tfutil.DurationAttribute("The queue's delay. Required."),
					"name":  schema.StringAttribute{Optional: true, MarkdownDescription: "The queue's name. Required."},
					"shard": schema.Int64Attribute{Optional: true, MarkdownDescription: "The queue's jitter shard or sequence shard number. " +
						"Defaults to 0."},
					"exchange": schema.StringAttribute{
						Optional: true, MarkdownDescription: "Under `custom`, the exchange that consumers publish retries to. Defaults to the default exchange.",
					},
					"routing_key": schema.StringAttribute{
						Optional: true, MarkdownDescription: "Under `custom`, the routing key that consumers publish retries with. Defaults to the queue's name.",
					},
				}},
				MarkdownDescription: "The topic's ladder: the `queues` of a `redeliver_rabbitmq_hold_ladder`. The topic's delays come from here. Under `custom`, list one queue for each retry; the last one repeats.",
			},
			"retry": retrySchema.Attribute(),
			"sequenced": tfutil.FlagAttribute("Keep messages with the same key in order, even during retries; this sets " +
				"`x-single-active-consumer` and requires the strategy `in_place`. `queuey` does not support it, and under " +
				"`acemq` and `rabbitkit` an application that declares the queue must declare that argument too. Defaults to " +
				"`false`; changing it recreates the queue, which must not be in use."),
			"sequence_shards": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(1, rmqtopology.MaxSequenceShards)},
				MarkdownDescription: "The number of shards of a sequenced topic, required under `shove`, " +
					"where it must match the applications' `routing_shards` (8 by default). The queues `orders-seq-0` and so on replace `orders`, " +
					"and the exchange `orders-seq-hash` picks one by routing key, which needs the plugin `" + rmqtopology.ConsistentHashPlugin + "`. " +
					"Changing it needs a topic without consumers or messages.",
			},
			"dead_letter_via": schema.StringAttribute{
				Optional: true, Computed: true,
				Validators: tfutil.OneOf([]rmqtopology.DeadLetterVia{rmqtopology.ViaReject, rmqtopology.ViaPublish}),
				MarkdownDescription: "How a message that failed permanently reaches the dead-letter queue: `publish` (the " +
					"consumer publishes it with cause, error, attempts and time, or rejects it if it may not write) or " +
					"`reject` (the broker moves it, and the error is only logged). Defaults to `publish` under the " +
					"convention `redeliver`, unless the topic sets `adopt_existing`. Otherwise it is null, which means " +
					"`reject`, but the strategies `republish` and `dead_letter_loop` and the convention `queuey` always publish.",
			},
			"park": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.OneOf([]topology.ParkMode{topology.ParkReject, topology.ParkPublish}),
				MarkdownDescription: "How a consumer that retries in place parks a message: `publish` publishes it to the parked " +
					"queue, or dead-letters it if the consumer may not write, and `reject` dead-letters it. Defaults to " +
					"`publish` if the topic has a parked queue and its `dead_letter_via` is `publish`, unless it acknowledges " +
					"`unused_parked_queue`, and otherwise to `reject`. " +
					"With the strategy `republish`, consumers always publish if there is a parked queue.",
			},
			"delivery_limit": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.AtLeast(1)},
				MarkdownDescription: "The work queue's `x-delivery-limit`, which stops crash loops and is not the retry limit. " +
					"Under the `redeliver` convention it defaults to the smallest of 50, 100, 200, 500 and 1000 that is at least `max_retries` + 10. " +
					"Changing it recreates the queue, unless `settings_via = \"policy\"`.",
			},
			"max_priority": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(0, 255)},
				MarkdownDescription: "The `x-max-priority` of a classic work queue; `0` disables priorities. Defaults to 10 under `queuey`, " +
					"and to none otherwise. Changing it recreates the queue.",
			},
			"max_length": lengthAttribute("How many messages may wait in the work queue, or in each shard. Under " +
				"`redeliver`, a full queue rejects new messages, which publishers notice through confirms; under other " +
				"conventions it dead-letters its oldest, or drops them if it has no dead-letter route."),
			"max_length_bytes": lengthAttribute("The same limit as `max_length`, for the total size of the messages' bodies."),
			"message_ttl": ttlAttribute("How long a message may wait in the work queue, such as `1h`. RabbitMQ then " +
				"dead-letters it, or drops it if the queue has no dead-letter route."),
			"allow_message_loss": tfutil.FlagAttribute("Accept a topic without a dead-letter queue, or one whose dead " +
				"letters do not reach it: rejected and exhausted messages are discarded. Defaults to `false`."),
			"bindings": schema.SetNestedAttribute{
				Optional: true, NestedObject: bindingAttributes(false),
				MarkdownDescription: "The bindings that route messages to the topic; bindings created elsewhere are kept, " +
					"unless `exclusive_bindings` is true. " +
					"For a binding with arguments, use `redeliver_rabbitmq_binding`. With `sequence_shards`, the destination is the hash exchange, " +
					"and the routing key is the ordering key.",
			},
			"exclusive_bindings": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Treat any other binding to the topic as drift, which apply removes, even if another " +
					"configuration manages it. Bindings with arguments are kept, so a `redeliver_rabbitmq_binding` to " +
					"this topic needs an argument. Defaults to `false`.",
			},
			"unmanaged_bindings": schema.SetNestedAttribute{
				Computed: true, NestedObject: bindingAttributes(true),
				MarkdownDescription: "With `exclusive_bindings`, the bindings that the next apply removes.",
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(rmqplan.WarningForeignFailureQueue,
				judge.RuleDuplicates, judge.RuleOneReplica, judge.RuleTransient, judge.RuleWildcard,
				rmqplan.WarningUnusedParkedQueue, rmqplan.WarningUnusedHoldQueues, rmqplan.WarningClassicInPlace,
				rmqplan.WarningPolicy, rmqplan.WarningDefaultType,
				rmqplan.WarningCycle, rmqplan.WarningRoute, rmqplan.WarningLibraryArguments,
				rmqplan.WarningMissingHoldQueues, rmqplan.WarningNoSpareDelivery, rmqplan.WarningUnusedQueueName),
			"arguments": argumentsAttribute("the work queue"),
			"shard_arguments": schema.MapAttribute{
				Computed: true, ElementType: queueArgumentsType,
				MarkdownDescription: "With `sequence_shards`, the arguments of each shard, by queue and name. " +
					"A shard that is missing on the broker is omitted, and the next apply recreates it.",
			},
			"policy": policyAttribute("the work queue"),
			"shard_policies": schema.MapAttribute{
				Computed: true, ElementType: queueArgumentsType,
				MarkdownDescription: "With `sequence_shards`, the own policy of each shard, by queue.",
			},
			"home_bindings": schema.SetNestedAttribute{
				Computed: true, NestedObject: bindingAttributes(true),
				MarkdownDescription: "The bindings that the convention needs, such as the return route for expired messages under `acemq`, " +
					"or the shard bindings under `shove`. A missing binding shows as drift.",
			},
			"paused": tfutil.PausedAttribute(),
			"manifest": schema.StringAttribute{
				Computed: true,
				MarkdownDescription: "The manifest for consumers, as JSON. It is computed from the configuration at plan time and contains no secrets. " +
					"Pass it to applications as a file, an environment variable or a parameter.",
			},
		}),
	}
	maps.Copy(resp.Schema.Attributes, migrateAttributes(ctx, "the work queue"))
}

func bindingAttributes(computed bool) schema.NestedAttributeObject {
	return schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
		"exchange":    schema.StringAttribute{Required: !computed, Computed: computed, MarkdownDescription: "The exchange."},
		"routing_key": schema.StringAttribute{Required: !computed, Computed: computed, MarkdownDescription: "The routing key; `\"\"` for a fanout exchange."},
	}}
}
