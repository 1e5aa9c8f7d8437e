package sqstopology

import (
	"maps"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StandIn returns the attributes with which to create one of a topic's queues on an SQS emulator. ARNs there differ
// from the manifest's, so it puts deadLetterARN into the redrive policy.
func StandIn(m topology.Manifest, role topology.Role, deadLetterARN string) Attributes {
	q, attributes := m.QueueOf(role), Attributes{}
	if role != topology.RoleWork {
		attributes[AttrRetention] = strconv.Itoa(int(MaxRetention.Seconds()))
	}
	if q.Type == FIFO {
		attributes[AttrFIFO] = "true"
	}
	maps.Copy(attributes, q.Attributes)
	if target, _, _ := attributes.RedriveTarget(); target != "" && deadLetterARN != "" {
		attributes[AttrRedrivePolicy] = strings.Replace(attributes[AttrRedrivePolicy], target, deadLetterARN, 1)
	}
	return attributes
}
