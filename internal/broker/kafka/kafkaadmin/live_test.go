package kafkaadmin_test

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

// The resources of a plan share a client, and each one's requests evict the others' topics from its cache. A delete
// that missed a group's commits would not know of that reader.
func TestConcurrentReadsSeeAllCommits(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Shared(t)
	client, adm := cluster.Admin(t)
	group := cluster.Name(t)
	var offsets kadm.Offsets
	for range 6 {
		topic := cluster.Name(t)
		cluster.CreateTopic(t, topic, 1, nil)
		offsets.AddOffset(topic, 0, 0, -1)
	}
	if err := adm.CommitAllOffsets(t.Context(), group, offsets); err != nil {
		t.Fatal(err)
	}
	var resources sync.WaitGroup
	for topic := range offsets {
		resources.Go(func() {
			for round := range 100 {
				time.Sleep(time.Duration(round%20) * time.Millisecond) // the cached topics get different ages
				if _, err := kafkaadmin.ReadTopics(t.Context(), client, topic); err != nil {
					t.Error(err)
					return
				}
				groups, err := kafkaadmin.ReadGroups(t.Context(), client, group)
				for other := range offsets {
					if len(groups[group].Commits[other]) != 1 {
						t.Errorf("round %d: the commit of %s is missing; error: %v", round, other, err)
						return
					}
				}
			}
		})
	}
	resources.Wait()
}
