package kafkaprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Claim implements [lifecycle.Driver]. It records the Kafka topics that the edit creates, keeps, deletes or uses, and
// reports conflicts with the other resources of the plan.
func (rt *runtime) Claim(ctx context.Context, e edit, diags *diag.Diagnostics) {
	c := rt.changeOf(ctx, e)
	if !c.isCheckable() {
		return
	}
	for _, name := range c.RemovedTopics() {
		switch {
		case !c.Deletes():
			rt.claimOwnership(name, tfutil.Keeps, diags)
		case e.Destroys:
			rt.ClaimDelete(name, diags)
			rt.ClaimAddress(name, tfutil.Destroys, diags)
		case !slices.Contains(c.To.Owned(), name):
			rt.ClaimDelete(name, diags)
			rt.ClaimAddress(name, tfutil.RenamesFrom, diags)
		}
	}
	if s := c.desired.spec; s != nil {
		rt.Claims.Add(readerKey(s.Topic), tfutil.Keeps)
		rt.claimHoldQueues(*s, diags)
	}
	rt.ClaimUse(c.dependencies(), diags)
	rt.recordPlannedConfigs(c.To.Topics)
	for _, q := range c.To.Topics {
		if q.Existing {
			continue
		}
		if slices.Contains(c.PreviousTopics(), q.Topic) && !c.isTainted {
			rt.claimOwnership(q.Topic, tfutil.Keeps, diags)
		} else {
			rt.claimOwnership(q.Topic, tfutil.Creates, diags)
		}
	}
}

// claimHoldQueues records which consumer group writes to each hold queue, and warns if two groups share a queue. That
// can happen under the spring convention, whose hold queue names do not include the group.
func (rt *runtime) claimHoldQueues(s kafkatopology.Spec, diags *diag.Diagnostics) {
	holdQueues, _ := s.Holds()
	for _, q := range holdQueues {
		isSameGroup := rt.Claims.Add("writer "+q.Group+" of "+q.Topic, tfutil.Uses) != 0
		if rt.Claims.Add("writer of "+q.Topic, tfutil.Uses) != 0 && !isSameGroup && !rt.Applying.Load() {
			diags.AddWarning(fmt.Sprintf("Messages of topic %q may be delivered twice", q.Topic), "Two groups handle "+
				`each other's retries in this hold queue. Give one of them the strategy "in_place", `+
				`or the convention "redeliver". `+
				"Both need redeliver's consumer, and the convention changes the names of the hold queues.")
		}
	}
}

// claimOwnership records that the resource owns a Kafka topic. It adds an error if another resource owns it too, and
// either resource creates it.
func (rt *runtime) claimOwnership(topic string, claim tfutil.Claim, diags *diag.Diagnostics) {
	earlierClaims := rt.Claims.Add("owner of "+strings.ReplaceAll(topic, ".", "_"), claim)
	if earlierClaims != 0 && (earlierClaims|claim)&tfutil.Creates != 0 {
		diags.AddError(fmt.Sprintf("Two resources have topic %q", topic), "Each Kafka topic belongs to one resource, also "+
			`while it is retired, and Kafka treats "." and "_" in names as equal. Rename one of them. For another reader `+
			"of a topic, set existing = true and a consumer_group. "+tfutil.AddressChangeAdvice)
	}
	rt.ClaimAddress(topic, claim, diags)
}
