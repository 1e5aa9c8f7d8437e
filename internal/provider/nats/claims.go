package nats

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// claim compares a change with those that were planned before it. Of two that conflict, the second finds out.
func (rt *runtime) claim(c change, diags *diag.Diagnostics) {
	if c.deletes() && !c.From.Existing && (!c.planned || !c.model.Stream.IsUnknown() && c.wanted.Stream != c.From.Stream) {
		rt.ClaimDelete(c.From.Stream, diags)
	}
	rt.ClaimUse(c.wanted.failureQueues, diags)
	if c.To == nil {
		return
	}
	rt.ClaimOwn(ownedKey(*c.To), "consumer", c.From == nil, diags)
	if !c.To.Existing {
		rt.claimSubjects(c, diags)
	}
}

func (rt *runtime) claimSubjects(c change, diags *diag.Diagnostics) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if c.Replace {
		delete(rt.subjects, c.From.Stream)
	}
	rt.subjects[c.To.Stream] = c.To.Subjects
	if !c.changesServer() {
		return // the other resource finds this stream on the server
	}
	for stream, subjects := range rt.subjects {
		if stream != c.To.Stream && slices.ContainsFunc(subjects, func(s string) bool { return natstopology.OverlapsAny(c.To.Subjects, s) }) {
			diags.AddError(fmt.Sprintf("Stream %q cannot be changed as planned", c.To.Stream),
				fmt.Sprintf("Its subjects overlap those of stream %q in this configuration. Give each subject to one stream.", stream))
		}
	}
}

// warnOfFailureQueues warns of a topic whose dead-letter or parked queue is missing, and of such a queue that is
// destroyed while its topic lives outside this state.
func (rt *runtime) warnOfFailureQueues(ctx context.Context, conn *api.Conn, c change, diags *diag.Diagnostics) {
	valid := slices.DeleteFunc(slices.Clone(c.wanted.failureQueues), func(name string) bool { return natstopology.ValidateName("stream", name) != nil })
	rt.WarnOfMissing(ctx, valid, func(name string) error { return checkFailureQueue(ctx, conn, c.wanted.topic, name) }, diags)
	topic := c.wanted.topic
	if c.planned || c.From.Existing || topic == c.From.Stream || natstopology.ValidateName("topic", topic) != nil {
		return
	}
	if _, err := conn.Stream(ctx, topic); err == nil {
		rt.WarnOfUser(ctx, c.From.Stream, topic, topic, diags)
	}
}
