package rmqprovider

import (
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// deadLetterViaOrDefault returns dead_letter_via, or its default if the configuration omits it. The model must have its
// convention. The default is null if the topic leaves dead-lettering to its strategy and its convention.
func (m *topicModel) deadLetterViaOrDefault() types.String {
	switch {
	case !m.DeadLetterVia.IsNull():
		return m.DeadLetterVia
	case m.DeadLetterQueue.IsNull():
		return types.StringNull()
	case m.AdoptExisting.ValueBool(): // an adopted topic has consumers already
		return types.StringNull()
	case m.Convention.IsUnknown():
		return types.StringUnknown()
	}

	via := m.identityOf(m.Name).DefaultDeadLetterVia()
	if via != "" && !tfutil.AllKnown([]attr.Value{m.DeadLetterQueue, m.AdoptExisting}) {
		return types.StringUnknown()
	}
	return tfutil.OptionalText(string(via))
}

// awaitsParkDefault reports whether the default of park depends on acknowledge_warnings, and that is unknown.
func (m *topicModel) awaitsParkDefault() bool {
	needsDefault := m.Park.IsNull() && !m.ParkedQueue.IsNull()
	publishes := m.DeadLetterVia.ValueString() == string(rmqtopology.ViaPublish)
	return needsDefault && publishes && !tfutil.FullyKnown(m.AcknowledgeWarnings)
}
