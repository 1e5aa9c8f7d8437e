package natsprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Claim implements [lifecycle.Driver]. It records the streams and consumers that the edit owns, deletes or uses, and
// reports conflicts with the other resources of the plan.
func (rt *runtime) Claim(ctx context.Context, e edit, diags *diag.Diagnostics) {
	c := rt.changeOf(ctx, e)
	if c.From != nil && !c.From.Existing &&
		(!c.hasPlan || !c.model.Stream.IsUnknown() && c.desired.Stream != c.From.Stream) {
		rt.ClaimDelete(c.From.Stream, diags)
	}
	if e.Destroys {
		rt.ClaimAddress(ownedKey(*c.From), tfutil.Destroys, diags)
	} else if c.From != nil && c.To != nil && ownedKey(*c.From) != ownedKey(*c.To) {
		rt.ClaimAddress(ownedKey(*c.From), tfutil.RenamesFrom, diags)
	}
	rt.ClaimUse(c.desired.failureQueues, diags)
	if c.To == nil {
		return
	}
	rt.ClaimOwnership(ownedKey(*c.To), "consumer", c.From == nil || ownedKey(*c.From) != ownedKey(*c.To), diags)
	if !c.To.Existing {
		rt.claimSubjects(c, diags)
	}
}

// claimSubjects records a stream's planned settings, and refuses subjects that overlap with another planned stream.
func (rt *runtime) claimSubjects(c change, diags *diag.Diagnostics) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.plannedSettings[c.To.Stream] = c.To.StreamSettings
	if c.model.choosesReplicas {
		rt.plannedSettings[c.To.Stream] = natstopology.WithReplicas(c.To.StreamSettings, natstopology.DefaultReplicas)
	}
	if c.isUnchanged {
		// This stream already exists, so the other resource's check against the server reports any overlap.
		return
	}
	for stream, settings := range rt.plannedSettings {
		if stream != c.To.Stream &&
			natstopology.Intersect(natstopology.ListOf(settings, natstopology.Subjects), c.To.Subjects) {
			diags.AddError(fmt.Sprintf("Stream %q cannot be changed as planned", c.To.Stream),
				fmt.Sprintf("Its subjects overlap those of stream %q in this configuration. Give each subject to one stream.", stream))
		}
	}
}

// plannedSettingsOf returns the settings that a resource has planned for a stream, or nil.
func (rt *runtime) plannedSettingsOf(name string) topology.JetStreamSettings {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.plannedSettings[name]
}

// checkFailureQueues reports a topic whose dead-letter or parked queue is missing. It also warns if such a queue is
// renamed, or is destroyed while its topic is managed outside this Terraform state.
func (rt *runtime) checkFailureQueues(
	ctx context.Context, conn *natsapi.Conn, c change, a lifecycle.Asker, diags *diag.Diagnostics,
) {
	if !c.isUnchanged { // otherwise a missing queue is a hazard
		rt.RefuseMissingFailureQueues(ctx, a, c.failureQueues(), func(name string) error {
			return rt.checkFailureQueue(ctx, conn, c.desired.topic, name)
		})
	}

	topic := c.desired.topic
	if c.model.Role != topology.RoleWork && c.From != nil && c.To != nil && c.From.Stream != c.To.Stream {
		diags.AddWarning(fmt.Sprintf("Stream %q may still be in use", c.From.Stream),
			fmt.Sprintf("Until a topic and its consumers name "+
				"stream %q, its failed messages stay in the topic and are redelivered. "+
				"Also change the topics of other configurations.", c.To.Stream))
	}
	if c.hasPlan || c.model.Role == topology.RoleWork || natstopology.ValidateName("topic", topic) != nil {
		return
	}
	if _, err := conn.Stream(ctx, topic); err == nil {
		rt.WarnOfUnmanagedTopic(ctx, c.From.Stream, topic, topic, diags)
	}
}
