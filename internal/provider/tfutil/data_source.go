package tfutil

import (
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// DecodeManifest decodes a manifest, and refuses it if its topic is on another broker.
func DecodeManifest(text, broker string) (topology.Manifest, error) {
	m, err := brokers.All.Decode([]byte(text))
	if err != nil {
		return m, err
	}
	return m, brokers.All.Require(m, broker)
}

// Difference is a [topology.Difference] in the state of a data source.
type Difference struct {
	Key         string       `tfsdk:"key"`
	Want        types.String `tfsdk:"want"`
	Live        types.String `tfsdk:"live"`
	Meaning     string       `tfsdk:"meaning"`
	Explanation string       `tfsdk:"explanation"`
}

// DifferencesOf converts differences to a list that is never null.
func DifferencesOf(differences []topology.Difference) []Difference {
	models := make([]Difference, len(differences))
	for i, d := range differences {
		models[i] = Difference{d.Key, OptionalText(d.Want), OptionalText(d.Live), string(d.Meaning), d.Explanation}
	}
	return models
}

// AcknowledgeAttribute returns the schema of acknowledge_warnings for a data source that verifies a manifest.
func AcknowledgeAttribute() schema.Attribute {
	return schema.SetAttribute{
		Optional: true, ElementType: types.StringType,
		MarkdownDescription: "The [hazards](../guides/drift.md#accept-a-hazard) to accept. They then affect neither " +
			"`warnings` nor `in_order`.",
	}
}
