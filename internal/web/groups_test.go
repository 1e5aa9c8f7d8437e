package web

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestGroupsOfOneTopicHaveTheirOwnIDs(t *testing.T) {
	t.Parallel()

	topic := func(name, group string) topology.Manifest {
		queue := topology.ManifestQueue{Name: name, Redis: &topology.RedisQueue{Stream: name, Group: group}}
		return topology.Manifest{Broker: "redis", Topic: name, WorkQueue: queue}
	}
	mails := topic("mails", "billing")

	ids := topicIDs([]topology.Manifest{topic("events", "audit"), topic("events", "billing"), mails, mails})
	if ids[0] == ids[1] || ids[2] != topicID(mails) || ids[3] != ids[2] {
		t.Errorf("the ids are %q", ids)
	}
}
