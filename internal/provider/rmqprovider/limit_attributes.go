package rmqprovider

import (
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const limitDescription = " An edit recreates nothing, and needs the user tag `policymaker`; see " +
	"[Limits and retention](../guides/changing_arguments.md#limits-and-retention)."

func lengthAttribute(description string) schema.Attribute {
	return schema.Int64Attribute{
		Optional:            true,
		Validators:          []validator.Int64{int64validator.AtLeast(1)},
		MarkdownDescription: description + limitDescription,
	}
}

func ttlAttribute(description string) schema.Attribute {
	return schema.StringAttribute{
		Optional:            true,
		Validators:          []validator.String{tfutil.TTL},
		MarkdownDescription: description + limitDescription,
	}
}

// limitFields points to a model's attributes for limits. A field is nil if the resource lacks that attribute.
type limitFields struct {
	length *types.Int64
	bytes  *types.Int64
	// ttl is message_ttl or retention.
	ttl *types.String
}

func (m *topicModel) limits() limitFields {
	return limitFields{length: &m.MaxLength, bytes: &m.MaxLengthBytes, ttl: &m.MessageTTL}
}

func (m *failureQueueModel) limits() limitFields {
	return limitFields{length: &m.MaxLength, ttl: &m.Retention}
}

func (m *holdLadderModel) limits() limitFields { return limitFields{} }

// configured returns the attributes that are not null, by argument name.
func (l limitFields) configured() map[string]attr.Value {
	values := map[string]attr.Value{}
	if l.length != nil && !l.length.IsNull() {
		values[rmqtopology.ArgMaxLength] = *l.length
	}
	if l.bytes != nil && !l.bytes.IsNull() {
		values[rmqtopology.ArgMaxLengthBytes] = *l.bytes
	}
	if l.ttl != nil && !l.ttl.IsNull() {
		values[rmqtopology.ArgMessageTTL] = *l.ttl
	}
	return values
}

// areSet reports whether the resource has a limit, or may have one once its values are known.
func (l limitFields) areSet() bool { return len(l.configured()) > 0 }

func (l limitFields) areKnown() bool {
	for _, value := range l.configured() {
		if value.IsUnknown() {
			return false
		}
	}
	return true
}

// arguments returns the known limits by argument name.
func (l limitFields) arguments() topology.Arguments {
	limits := topology.Arguments{}
	for key, value := range l.configured() {
		if value.IsUnknown() {
			continue
		}

		switch value := value.(type) {
		case types.Int64:
			limits[key] = value.ValueInt64()
		case types.String:
			ttl, _ := topology.ParseDuration(value.ValueString()) // the schema has validated it
			limits[key] = ttl.Milliseconds()
		}
	}
	return limits
}

// set fills in the attributes for the limits of an imported queue.
func (l limitFields) set(limits topology.Arguments) {
	for key := range limits {
		switch value := limitValue(key, limits).(type) {
		case types.String:
			*l.ttl = value
		case types.Int64:
			if key == rmqtopology.ArgMaxLength {
				*l.length = value
			} else {
				*l.bytes = value
			}
		}
	}
}

// drift returns the configured attributes whose limits have changed on the broker. changes is from [liveChanges].
func (l limitFields) drift(role topology.Role, changes topology.Arguments) tfutil.Drift {
	drift := tfutil.Drift{}
	for key := range l.configured() {
		if _, hasChanged := changes[key]; hasChanged {
			drift[rmqtopology.LimitAttributes(role)[key]] = limitValue(key, changes)
		}
	}
	return drift
}

// limitValue returns the attribute's value for one of the settings. It is null if the attribute cannot hold that.
func limitValue(key string, settings topology.Arguments) attr.Value {
	number, _ := settings[key].(int64)
	isTTL := key == rmqtopology.ArgMessageTTL

	switch {
	case isTTL && number > 0:
		return types.StringValue(rmqtopology.FormatTTL(number))
	case isTTL:
		return types.StringNull()
	case number > 0:
		return types.Int64Value(number)
	default:
		return types.Int64Null()
	}
}
