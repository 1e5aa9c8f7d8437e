package provider

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// providerFunction implements [function.Function].
type providerFunction struct {
	name       string
	definition function.Definition
	run        func(context.Context, function.ArgumentsData) (attr.Value, *function.FuncError)
}

func (f providerFunction) Metadata(_ context.Context, _ function.MetadataRequest, resp *function.MetadataResponse) {
	resp.Name = f.name
}

func (f providerFunction) Definition(
	_ context.Context, _ function.DefinitionRequest, resp *function.DefinitionResponse,
) {
	resp.Definition = f.definition
}

func (f providerFunction) Run(ctx context.Context, req function.RunRequest, resp *function.RunResponse) {
	var result attr.Value
	if result, resp.Error = f.run(ctx, req.Arguments); resp.Error == nil {
		resp.Error = resp.Result.Set(ctx, result)
	}
}

// options reads the object that a provider function takes as its last parameter, field by field. Reading a field adds
// its name to knownNames. The method finish then rejects all fields that were not read.
type options struct {
	fields     map[string]any
	knownNames map[string]bool
	err        error
}

func newOptions(value types.Dynamic) options {
	o := options{knownNames: map[string]bool{}}
	if value.IsNull() || value.IsUnderlyingValueNull() {
		return o
	}
	decoded, _, err := tfutil.DynamicValue(value.UnderlyingValue())
	if err != nil {
		o.err = err
		return o
	}
	fields, ok := decoded.(map[string]any)
	if !ok {
		o.err = fmt.Errorf("options must be an object, such as {}; it is %s", topology.CanonicalJSON(decoded))
	}
	o.fields = fields
	return o
}

func option[T any](o *options, name, kind string) (value T) {
	o.knownNames[name] = true
	field, present := o.fields[name]
	if !present || field == nil || o.err != nil {
		return value
	}
	value, ok := field.(T)
	// Terraform turns numbers and booleans into text in a map that also has text.
	if text, _ := field.(string); !ok && (text == "null" || json.Unmarshal([]byte(text), &value) != nil) {
		o.err = fmt.Errorf("option %s must be %s; it is %s", name, kind, topology.CanonicalJSON(field))
	}
	return value
}

func (o *options) Text(name string) string { return option[string](o, name, "a string") }

func (o *options) number(name string) int { return int(option[int64](o, name, "a whole number")) }

func (o *options) Flag(name string) bool { return option[bool](o, name, "true or false") }

// broker returns the broker that the "broker" option selects. The default is RabbitMQ.
func (o *options) broker() topology.Broker {
	broker, err := brokers.All.Find(cmp.Or(o.Text("broker"), rmqtopology.Name))
	if err != nil && o.err == nil {
		o.err = fmt.Errorf("option broker: %w", err)
	}
	return broker
}

func (o *options) fraction(name string) float64 {
	if integer, ok := o.fields[name].(int64); ok {
		o.knownNames[name] = true
		return float64(integer)
	}
	return option[float64](o, name, "a number")
}

func (o *options) duration(name string) time.Duration {
	text := o.Text(name)
	if text == "" || o.err != nil {
		return 0
	}
	d, err := topology.ParseDuration(text)
	if err != nil {
		o.err = fmt.Errorf("option %s: %w", name, err)
	}
	return d
}

func (o *options) Durations(name string) []time.Duration {
	var delays []time.Duration
	for _, item := range option[[]any](o, name, "a list of durations") {
		text, ok := item.(string)
		d, err := topology.ParseDuration(text)
		if !ok || err != nil {
			o.err = fmt.Errorf("option %s: %s is not a duration such as 500ms, 5s or 2m", name, topology.CanonicalJSON(item))
			return nil
		}
		delays = append(delays, d)
	}
	return delays
}

// finish returns the error from reading the options, or else an error for the first unknown option.
func (o *options) finish() error {
	if o.err != nil {
		return o.err
	}
	for _, name := range slices.Sorted(maps.Keys(o.fields)) {
		if !o.knownNames[name] {
			return fmt.Errorf("option %q is unknown: use one of %s", name,
				strings.Join(slices.Sorted(maps.Keys(o.knownNames)), ", "))
		}
	}
	return nil
}

// require returns an error for the first of these options that is not set.
func (o *options) require(names []string) error {
	for _, name := range names {
		if o.fields[name] == nil {
			return fmt.Errorf("option %q is missing: set all of %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

func argumentError(position int64, err error) *function.FuncError {
	// Trim the final period, because Terraform adds its own when it prints the error.
	return function.NewArgumentFuncError(position, strings.TrimSuffix(topology.Sentence(err), "."))
}

var namesAttrTypes = map[string]attr.Type{
	"work_queue": types.StringType, "work_queues": types.ListType{ElemType: types.StringType}, "sequence_exchange": types.StringType, "dead_letter_queue": types.StringType, "parked_queue": types.StringType,
	"retry_exchange": types.StringType, "hold_queues": types.ListType{ElemType: types.StringType},
}

// buildNamesFunction computes a topic's names.
var buildNamesFunction = providerFunction{
	name: "build_names", run: buildNames,
	definition: function.Definition{
		Summary: "The names of a topic's queues and its retry exchange",
		MarkdownDescription: "Computes a topic's queue and exchange names without a broker. The result is an object:\n\n- `work_queue`, " +
			"`dead_letter_queue`, `parked_queue` and `retry_exchange`: null if the convention has none.\n- `hold_queues`: " +
			"a list in the order of the delays.\n- `work_queues`: the work queue, or all shards of a sequenced topic. " +
			"`work_queue` is the first shard.\n- `sequence_exchange`: the exchange that distributes messages over the shards, or null.\n\n" +
			"Amazon SQS (`broker = \"sqs\"`) has no hold queues or exchanges, and FIFO queue names end in `.fifo`. " +
			"On NATS (`broker = \"nats\"`) and Redis (`broker = \"redis\"`), the names are those of streams. " +
			"On Kafka (`broker = \"kafka\"`), they are those of Kafka topics.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "topic", MarkdownDescription: "The topic's name."},
			function.StringParameter{Name: "convention", MarkdownDescription: "The convention: `redeliver`, `shove`, " +
				"`acemq`, `rabbitkit` or `queuey`. Kafka has `redeliver`, `shove` and `spring`."},
			function.DynamicParameter{Name: "options", AllowNullValue: true, MarkdownDescription: "An object with " +
				"the optional keys `broker` (`rabbitmq`, `sqs`, `nats`, `redis` or `kafka`) and `consumer_group`. " +
				"RabbitMQ also takes `delays` (a list of durations), `jitter_shards`, `jitter_factor` and " +
				"`sequence_shards`; SQS takes `fifo` (a bool), Redis `existing_stream`, and Kafka `delays`. " +
				"Pass `{}` for no options, because OpenTofu returns null for a `null` argument."},
		},
		Return: function.ObjectReturn{AttributeTypes: namesAttrTypes},
	},
}

func buildNames(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	var topic, convention string
	var raw types.Dynamic
	if err := args.Get(ctx, &topic, &convention, &raw); err != nil {
		return nil, err
	}
	o := newOptions(raw)
	if broker := o.broker(); broker.Names != nil {
		return plainNames(broker, topic, convention, &o)
	}
	return ladderNames(topic, convention, &o)
}

// ladderNames returns the names of a topic on RabbitMQ, including its ladder of hold queues.
func ladderNames(topic, convention string, o *options) (attr.Value, *function.FuncError) {
	spec := rmqtopology.Spec{
		Identity:   rmqtopology.Identity{Topic: topic, Convention: topology.Convention(convention), ConsumerGroup: o.Text("consumer_group")},
		HoldDelays: o.Durations("delays"), JitterShards: o.number("jitter_shards"),
		SequenceShards: o.number("sequence_shards"),
	}
	spec.JitterFactor = o.fraction("jitter_factor")
	if err := o.finish(); err != nil {
		return nil, argumentError(2, err)
	}
	if _, err := topology.ParseConvention(convention); err != nil {
		return nil, argumentError(1, err)
	}
	if err := spec.Identity.Validate(); err != nil {
		return nil, argumentError(0, err)
	}
	if err := spec.ValidateLadder(); err != nil {
		return nil, argumentError(2, err)
	}
	var holdQueues []string
	if len(spec.HoldDelays) > 0 {
		objects, err := spec.BuildLadder()
		if err != nil {
			return nil, argumentError(2, err)
		}
		for _, ref := range objects.HoldRefs() {
			holdQueues = append(holdQueues, ref.Name)
		}
	}
	work, sequenceExchange := []attr.Value{types.StringValue(spec.WorkQueueName())}, types.StringNull()
	if spec.SequenceShards > 0 {
		work, sequenceExchange = nil, types.StringValue(spec.SequenceExchangeName())
		for shard := range spec.SequenceShards {
			work = append(work, types.StringValue(spec.ShardQueueName(shard)))
		}
	}
	return types.ObjectValueMust(namesAttrTypes, map[string]attr.Value{
		"work_queue": work[0], "work_queues": types.ListValueMust(types.StringType, work), "sequence_exchange": sequenceExchange,
		"dead_letter_queue": types.StringValue(spec.DeadLetterQueueName()),
		"parked_queue":      tfutil.OptionalText(spec.ParkedQueueName()),
		"retry_exchange":    tfutil.OptionalText(spec.RetryExchangeName()),
		"hold_queues":       tfutil.StringList(holdQueues...),
	}), nil
}

// plainNames returns the names of a topic on a broker without exchanges.
func plainNames(broker topology.Broker, topic, convention string, o *options) (attr.Value, *function.FuncError) {
	names, namesErr := broker.Names(topology.Names{
		Topic: topic, Convention: topology.Convention(convention), ConsumerGroup: o.Text("consumer_group"),
	}, o)
	if err := o.finish(); err != nil {
		return nil, argumentError(2, err)
	}
	_, err := topology.ParseConvention(convention)
	if err != nil && !slices.Contains(broker.OwnConventions, topology.Convention(convention)) {
		if len(broker.OwnConventions) > 0 {
			err = namesErr // it lists the broker's conventions
		}
		return nil, argumentError(1, err)
	}
	if namesErr != nil {
		return nil, argumentError(0, namesErr)
	}
	work := types.StringValue(names.Work)
	return types.ObjectValueMust(namesAttrTypes, map[string]attr.Value{
		"work_queue": work, "work_queues": types.ListValueMust(types.StringType, []attr.Value{work}), "sequence_exchange": types.StringNull(),
		"dead_letter_queue": tfutil.OptionalText(names.DeadLetter), "parked_queue": tfutil.OptionalText(names.Parked),
		"retry_exchange": types.StringNull(), "hold_queues": tfutil.StringList(names.Holds...),
	}), nil
}

// buildScheduleFunction computes the delays between attempts.
var buildScheduleFunction = providerFunction{
	name: "build_schedule", run: buildSchedule,
	definition: function.Definition{
		Summary: "The delays of a fixed or an exponential retry schedule",
		MarkdownDescription: "Computes the delays between attempts: five attempts have four delays. A ladder takes each delay once, " +
			"so wrap the result in `distinct()`.\n\n- `\"fixed\"` takes `{ attempts, delay }`.\n- `\"exponential\"` takes `{ attempts, initial, max }`: " +
			"the delays double from `initial` up to `max`.\n\nBoth also take `granularity` and `broker`. " +
			"Delays are rounded up to a multiple of `granularity`. With `broker = \"sqs\"`, they are rounded up to " +
			"whole seconds and can be at most " + topology.FormatDuration(sqstopology.MaxRetryDelay) + ".",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "kind", MarkdownDescription: "`fixed` or `exponential`."},
			function.DynamicParameter{Name: "options", MarkdownDescription: "An object: see above."},
		},
		Return: function.ListReturn{ElementType: types.StringType},
	},
}

func buildSchedule(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	var kind string
	var raw types.Dynamic
	if err := args.Get(ctx, &kind, &raw); err != nil {
		return nil, err
	}
	o := newOptions(raw)
	broker, attempts, granularity := o.broker(), o.number("attempts"), o.duration("granularity")
	var build func() ([]time.Duration, error)
	var required []string
	switch kind {
	case "fixed":
		required = []string{"attempts", "delay"}
		delay := o.duration("delay")
		build = func() ([]time.Duration, error) { return topology.Fixed(attempts, delay) }
	case "exponential":
		required = []string{"attempts", "initial", "max"}
		initial, maxDelay := o.duration("initial"), o.duration("max")
		build = func() ([]time.Duration, error) { return topology.Exponential(attempts, initial, maxDelay) }
	default:
		return nil, argumentError(0, fmt.Errorf("kind %q: use \"fixed\" or \"exponential\"", kind))
	}
	if err := cmp.Or(o.finish(), o.require(required)); err != nil {
		return nil, argumentError(1, err)
	}
	delays, err := build()
	if err != nil {
		return nil, argumentError(1, err)
	}
	for i, delay := range delays {
		delays[i] = topology.RoundUp(delay, granularity)
	}
	if delays, err = broker.Schedule(delays); err != nil {
		return nil, argumentError(1, err)
	}
	return tfutil.DurationList(delays...), nil
}

var permissionsAttrTypes = map[string]attr.Type{
	"configure": types.StringType, "write": types.StringType, "read": types.StringType, "notes": types.ListType{ElemType: types.StringType},
}

// buildPermissionsFunction computes the minimum permissions of a role.
var buildPermissionsFunction = providerFunction{
	name: "build_permissions", run: buildPermissions,
	definition: function.Definition{
		Summary: "The minimum permissions that a role needs on a topic",
		MarkdownDescription: "Computes RabbitMQ's three permission patterns, anchored and escaped, for a manifest and a role. " +
			"The result is an object with `configure`, `write`, `read` and `notes`, which lists caveats of the patterns. For Amazon SQS, " +
			"use `build_iam_policy`; on NATS and Redis, use the topic's `permissions`. For several topics, use " +
			"[`combine_permissions`](combine_permissions.md).",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "A topic's `manifest`."},
			function.StringParameter{Name: "role", MarkdownDescription: "`consumer`, `confirming_consumer` (a consumer that copies a message if RabbitMQ could drop its reject), `publisher`, `delayed_publisher` (a publisher that also delays messages) or `operator`."},
		},
		Return: function.ObjectReturn{AttributeTypes: permissionsAttrTypes},
	},
}

func buildPermissions(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	manifest, role, argErr := manifestAndRole(ctx, args, rmqtopology.Name)
	if argErr != nil {
		return nil, argErr
	}
	set, err := rmqtopology.Permissions(manifest, role)
	if err != nil {
		return nil, argumentError(1, err)
	}
	set = rmqtopology.FitPermissions(set)
	return types.ObjectValueMust(permissionsAttrTypes, map[string]attr.Value{
		"configure": types.StringValue(set.Configure), "write": types.StringValue(set.Write), "read": types.StringValue(set.Read),
		"notes": tfutil.StringList(set.Notes...),
	}), nil
}

// permissionsFunctions maps a broker to the provider function that computes its permissions. Topics on the other
// brokers have a permissions attribute instead.
var permissionsFunctions = map[string]string{
	rmqtopology.Name: "build_permissions", sqstopology.Name: "build_iam_policy", kafkatopology.Name: "build_acls",
}

// manifestArgument reads the manifest that is a function's first argument.
func manifestArgument(ctx context.Context, args function.ArgumentsData) (topology.Manifest, *function.FuncError) {
	var text string
	if err := args.GetArgument(ctx, 0, &text); err != nil {
		return topology.Manifest{}, err
	}
	m, err := brokers.All.Decode([]byte(text))
	if err != nil {
		return m, argumentError(0, err)
	}
	return m, nil
}

// manifestAndRole reads the two arguments of a permissions function. It refuses a manifest of another broker.
func manifestAndRole(
	ctx context.Context, args function.ArgumentsData, allowed ...string,
) (topology.Manifest, topology.AccessRole, *function.FuncError) {
	m, argErr := manifestArgument(ctx, args)
	if argErr != nil {
		return m, "", argErr
	}
	if err := brokers.All.Require(m, allowed[0]); err != nil && !slices.Contains(allowed, m.Broker) {
		alternative := cmp.Or(permissionsFunctions[m.Broker], "the topic's attribute permissions")
		return m, "", argumentError(0, fmt.Errorf("%w, or use %s", err, alternative))
	}
	var role string
	argErr = args.GetArgument(ctx, 1, &role)
	return m, topology.AccessRole(role), argErr
}

// renderGraphFunction draws a topic's topology.
var renderGraphFunction = providerFunction{
	name: "render_graph", run: renderGraph,
	definition: function.Definition{
		Summary:             "A Mermaid diagram of a topic's topology",
		MarkdownDescription: "Renders a manifest as a Mermaid flowchart with names, delays and arguments, for use in documentation.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "A topic's `manifest`."},
		},
		Return: function.StringReturn{},
	},
}

func renderGraph(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	manifest, err := manifestArgument(ctx, args)
	if err != nil {
		return nil, err
	}
	return types.StringValue(brokers.All.Draw(manifest).Mermaid()), nil
}

// policyDigestFunction computes the digest that consumers report for a manifest.
var policyDigestFunction = providerFunction{
	name: "policy_digest", run: policyDigest,
	definition: function.Definition{
		Summary: "The digest that consumers report while they use a manifest",
		MarkdownDescription: "Computes 12 hexadecimal digits from the whole manifest, including its retry policy and a " +
			"pause. Consumers report the same digest in their health and in the metric `redeliver_policy_info`.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "The `manifest` of a topic."},
		},
		Return: function.StringReturn{},
	},
}

func policyDigest(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	manifest, err := manifestArgument(ctx, args)
	if err != nil {
		return nil, err
	}
	return types.StringValue(manifest.PolicyDigest()), nil
}
