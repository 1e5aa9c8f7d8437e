package kafkatopology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ACL allows one operation on a topic or group with exactly that name. The values are those of kafka-acls.sh.
type ACL struct {
	ResourceType string `json:"resource_type"`
	ResourceName string `json:"resource_name"`
	Operation    string `json:"operation"`
}

// The resource types and operations of an [ACL]. Read and Write imply Describe.
const (
	ResourceTopic = "Topic"
	ResourceGroup = "Group"

	OperationRead            = "Read"
	OperationWrite           = "Write"
	OperationDescribe        = "Describe"
	OperationDescribeConfigs = "DescribeConfigs"
)

// ACLs computes the minimum ACLs that a role needs.
func ACLs(m topology.Manifest, role topology.AccessRole) (acls []ACL, err error) {
	allow := func(resource, name string, operations ...string) {
		for _, operation := range operations {
			if acl := (ACL{resource, name, operation}); !slices.Contains(acls, acl) {
				acls = append(acls, acl)
			}
		}
	}
	work := m.WorkQueue.Kafka
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		for _, q := range Sources(m) {
			allow(ResourceTopic, q.Topic, OperationRead)
			allow(ResourceGroup, q.Group, OperationRead)
		}
		// A consumer reads the retention, to know whether a retry can wait without its body.
		allow(ResourceTopic, work.Topic, OperationDescribeConfigs)
		for _, q := range m.HoldQueues {
			allow(ResourceTopic, q.Kafka.Topic, OperationWrite)
		}
		for _, q := range FailureQueues(m) {
			allow(ResourceTopic, q.Topic, OperationWrite)
		}
	case topology.AccessPublisher:
		allow(ResourceTopic, work.Topic, OperationWrite)
	case topology.AccessOperator:
		for _, q := range Sources(m) {
			allow(ResourceTopic, q.Topic, OperationDescribe, OperationDescribeConfigs)
			allow(ResourceGroup, q.Group, OperationDescribe)
		}
		allow(ResourceTopic, ReplayTarget(m), OperationWrite)
		for _, q := range FailureQueues(m) {
			// Write is needed to import messages into the queue, and to requeue those that a selection skips.
			allow(ResourceTopic, q.Topic, OperationRead, OperationDescribeConfigs, OperationWrite)
			allow(ResourceGroup, q.Group, OperationRead)
		}
	default:
		return nil, fmt.Errorf("role %q does not exist on Kafka, where topic %q cannot delay a new message; use %q",
			role, m.Topic, topology.AccessPublisher)
	}
	return acls, nil
}

// ReplayTarget is the Kafka topic that receives a topic's replays: the group's replay topic if it has one, or else the
// work topic, in which every group sees them.
func ReplayTarget(m topology.Manifest) string {
	return cmp.Or(m.WorkQueue.Kafka.ReplayTopic, m.WorkQueue.Kafka.Topic)
}

func grant(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
	acls, err := ACLs(m, role)
	if err != nil {
		return topology.Grant{}, err
	}
	policy, err := json.MarshalIndent(acls, "", "  ")
	g := topology.Grant{Policy: string(policy)}
	g.Notes = []string{"Add each entry as an Allow ACL with the pattern type Literal."}
	if role == topology.AccessOperator {
		g.Notes = append(g.Notes, "To find topics without a manifest and to audit, also allow Describe on all topics and "+
			"groups, and DescribeConfigs on all topics.")
		if len(m.HoldQueues) > 0 {
			g.Notes = append(g.Notes, "To read waiting retries, also allow Read on the hold topics.")
		}
	}
	return g, err
}
