package lifecycle

import (
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Topic has the attributes that every topic adds to [Model].
type Topic struct {
	Policy
	ExistingStream types.String `tfsdk:"existing_stream"`
}

// Policy has the topic attributes that all brokers share: the handling of failed messages, and the computed manifest
// and permissions.
type Policy struct {
	DeadLetterQueue  types.String `tfsdk:"dead_letter_queue"`
	ParkedQueue      types.String `tfsdk:"parked_queue"`
	Retry            types.Object `tfsdk:"retry"`
	AllowMessageLoss types.Bool   `tfsdk:"allow_message_loss"`
	Paused           types.Bool   `tfsdk:"paused"`
	Manifest         types.String `tfsdk:"manifest"`
	Permissions      types.Map    `tfsdk:"permissions"`
}

// TopicAttributes adds the attributes of [Topic] to the broker's attributes, which must already include
// existing_stream. The parameters delays and permissions hold broker-specific sentences for the descriptions of the
// attributes with these names.
func TopicAttributes(broker, delays, permissions string, attributes map[string]schema.Attribute) map[string]schema.Attribute {
	attributes["retry"] = tfutil.RetryAttribute(
		"The retry policy. A message stays in the stream while it waits for a retry. Every redelivery counts as a retry, including one after a crash.",
		"The delays, shortest first; the last one repeats. "+delays)
	maps.Copy(attributes, PolicyAttributes(broker, "stream", permissions))
	return attributes
}

// PolicyAttributes returns the schema of [Policy], except for retry. store is the broker's term for the object that
// stores messages, such as "stream".
func PolicyAttributes(broker, store, permissions string) map[string]schema.Attribute {
	prefix, attributes := tfutil.TypeName+"_"+broker, map[string]schema.Attribute{}
	attributes["dead_letter_queue"] = schema.StringAttribute{
		Optional: true, Validators: tfutil.QueueNameValidators(),
		MarkdownDescription: "The " + store + " for messages that failed permanently: the `name` of a `" + prefix +
			"_dead_letter_queue`. Required unless `allow_message_loss` is true.",
	}
	attributes["parked_queue"] = schema.StringAttribute{
		Optional: true, Validators: tfutil.QueueNameValidators(),
		MarkdownDescription: "The " + store + " for unreadable messages: the `name` of a `" + prefix + "_parked_queue`.",
	}
	attributes["allow_message_loss"] = tfutil.FlagAttribute("Allows a topic without a dead-letter queue, which " +
		"discards rejected and exhausted messages. Defaults to `false`.")
	attributes["paused"] = tfutil.PausedAttribute()
	attributes["manifest"] = schema.StringAttribute{
		Computed: true,
		MarkdownDescription: "The JSON manifest for consumers, which contains no secrets. It is computed from the configuration, " +
			"so it is known at plan time. Pass it to applications as a file, an environment variable or a parameter.",
	}
	attributes["permissions"] = schema.MapAttribute{
		Computed: true, ElementType: types.StringType,
		MarkdownDescription: "The least permissions of the roles `consumer`, `publisher` and `operator`. " + permissions,
	}
	return attributes
}

// Resolve sets the stream and the defaults of a configuration.
func (t *Topic) Resolve(m *Model) {
	m.Stream = t.ExistingStream
	if m.Stream.IsNull() {
		m.Stream = m.Name
	}
	m.ID = types.StringUnknown()
	t.ResolvePolicy()
}

// ResolvePolicy sets the defaults of a configuration. The manifest and the permissions are unknown until
// [Policy.SetOutputs].
func (t *Policy) ResolvePolicy() {
	if t.AllowMessageLoss.IsNull() {
		t.AllowMessageLoss = types.BoolValue(false)
	}
	t.Manifest, t.Permissions = types.StringUnknown(), types.MapUnknown(types.StringType)
}

// FailureQueues lists the dead-letter and parked queues that are set and known.
func (t *Policy) FailureQueues() []string {
	return slices.DeleteFunc([]string{t.DeadLetterQueue.ValueString(), t.ParkedQueue.ValueString()}, func(name string) bool { return name == "" })
}

// SetOutputs sets the manifest and the permissions, or reports why the topic is invalid.
func (t *Policy) SetOutputs(broker topology.Broker, compute func() (topology.Manifest, error), diags *diag.Diagnostics) {
	manifest, err := compute()
	permissions := map[string]string{}
	for _, role := range []topology.AccessRole{topology.AccessConsumer, topology.AccessPublisher, topology.AccessOperator} {
		var grant topology.Grant
		if err == nil {
			grant, err = broker.Grant(manifest, role)
		}
		permissions[string(role)] = grant.Policy + grant.Rules // each broker sets only one of the two fields
	}
	if err != nil {
		t.Manifest, t.Permissions = types.StringNull(), types.MapNull(types.StringType)
		tfutil.AddError(diags, "Invalid topic", err)
		return
	}
	t.Manifest, t.Permissions = tfutil.ManifestValue(manifest, t.Paused), tfutil.StringMap(permissions)
}

// ImportFailureQueues sets the dead-letter and parked queues that exist under these names.
func (t *Policy) ImportFailureQueues(deadLetter, parked string, exists func(name string) (bool, error)) error {
	for attribute, name := range map[*types.String]string{&t.DeadLetterQueue: deadLetter, &t.ParkedQueue: parked} {
		if name == "" {
			continue
		}
		if found, err := exists(name); err != nil {
			return err
		} else if found {
			*attribute = types.StringValue(name)
		}
	}
	t.AllowMessageLoss = types.BoolValue(t.DeadLetterQueue.IsNull())
	return nil
}
