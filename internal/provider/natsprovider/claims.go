package natsprovider

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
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

// settingsOf returns a stream's planned settings, or else its live settings, or nil if it has neither.
func (rt *runtime) settingsOf(ctx context.Context, conn *natsapi.Conn, name string) topology.JetStreamSettings {
	rt.mu.Lock()
	settings := rt.plannedSettings[name]
	rt.mu.Unlock()
	if settings != nil {
		return settings
	}
	if stream, err := conn.Stream(ctx, name); err == nil {
		return stream.Settings()
	}
	return nil
}

// checkFailureQueues reports a topic whose dead-letter or parked queue is missing. It also warns if such a queue is
// renamed, or is destroyed while its topic is managed outside this Terraform state.
func (rt *runtime) checkFailureQueues(ctx context.Context, conn *natsapi.Conn, c change, diags *diag.Diagnostics) {
	validNames := slices.DeleteFunc(slices.Clone(c.desired.failureQueues), func(name string) bool {
		return natstopology.ValidateName("stream", name) != nil
	})
	var missingQueues diag.Diagnostics
	rt.WarnOfMissingFailureQueues(ctx, validNames, func(name string) error {
		return checkFailureQueue(ctx, conn, c.desired.topic, name)
	}, &missingQueues)
	for _, d := range missingQueues {
		// Turn the warning into an error if the topic is created or changed. During an apply it stays a warning,
		// because Write waits for the queue to appear.
		if !c.isUnchanged && !rt.Applying.Load() {
			d = diag.NewErrorDiagnostic(d.Summary(), d.Detail())
		}
		diags.Append(d)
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
