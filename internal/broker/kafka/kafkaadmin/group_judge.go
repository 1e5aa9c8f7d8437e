package kafkaadmin

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// GroupJudge finds the groups that have lost their offsets. It lists the groups once, so that sound topics cost no
// request of their own. The zero value is ready for use.
type GroupJudge struct {
	mu      sync.Mutex
	listing kadm.ListedGroups
	// isBlind is set once Kafka has not shown the groups.
	isBlind bool
}

// listingTimeout bounds the wait for a broker that is away. A listing needs every broker.
const listingTimeout = 5 * time.Second

// Judge returns the hazards of a work topic's group. There are none if Kafka does not show the group to this user.
func (j *GroupJudge) Judge(
	ctx context.Context, client *kgo.Client, t kafkatopology.Topic, group string,
) []drift.Hazard {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.isBlind || !t.HasRecords() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()

	if j.listing == nil {
		var err error
		j.listing, err = listGroups(ctx, client)
		j.isBlind = err != nil
	}
	if _, isListed := j.listing[group]; isListed || j.isBlind {
		return nil
	}

	// A listing also leaves out the groups that the user may not describe.
	groups, err := ReadGroups(ctx, client, group)
	j.isBlind = err != nil
	if j.isBlind {
		return nil
	}
	return kafkatopology.JudgeGroup(t, groups[group])
}
