package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// claim compares a change with those that were planned before it. Of two that conflict, the second finds out.
func (rt *runtime) claim(c change, diags *diag.Diagnostics) {
	inUse := func(name string) {
		diags.AddError(fmt.Sprintf("Stream %q is still in use", name), "This plan deletes the stream, but a topic still names it as its "+
			"dead_letter_queue or parked_queue. Change the topic too, or keep the queue.")
	}
	if c.deletes() && !c.From.Existing && (!c.planned || !c.model.Stream.IsUnknown() && c.wanted.Stream != c.From.Stream) {
		if rt.claims.Add(c.From.Stream, tfutil.Destroys)&tfutil.Uses != 0 {
			inUse(c.From.Stream)
		}
	}
	for _, name := range c.wanted.failureQueues {
		if rt.claims.Add(name, tfutil.Uses)&tfutil.Destroys != 0 {
			inUse(name)
		}
	}
	if c.To == nil {
		return
	}
	if c.From != nil {
		rt.claims.Add(ownedKey(*c.To), tfutil.Keeps)
	} else if rt.claims.Add(ownedKey(*c.To), tfutil.Creates)&tfutil.Creates != 0 {
		diags.AddError(fmt.Sprintf("Two resources create %q", ownedKey(*c.To)), "Each stream and each consumer belongs to one resource. Rename or remove one of them.")
	}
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
	for _, name := range c.wanted.failureQueues {
		planned := func() bool { return rt.claims.Has(name, tfutil.Creates|tfutil.Keeps) || rt.WasSeen(name) }
		if planned() || natstopology.ValidateName("stream", name) != nil {
			continue
		}
		if err := checkFailureQueue(ctx, conn, c.wanted.topic, name); errors.Is(err, errNoFailureQueue) && !rt.claims.Await(ctx, planned) {
			diags.AddWarning(fmt.Sprintf("Stream %q does not exist", name), tfutil.Sentence(err)+" Apply will refuse to write the topic without it.")
		}
	}
	topic := c.wanted.topic
	if c.planned || c.From.Existing || topic == c.From.Stream || natstopology.ValidateName("topic", topic) != nil {
		return
	}
	inState := func() bool { return rt.WasSeen(topic) || rt.claims.Has(topic, tfutil.Keeps|tfutil.Destroys) }
	if _, err := conn.Stream(ctx, topic); err == nil && !rt.claims.Await(ctx, inState) {
		diags.AddWarning(fmt.Sprintf("Stream %q may still be in use", c.From.Stream), fmt.Sprintf("Topic %q exists on the server and is not part of "+
			"this plan. If its consumers still send failed messages to this stream, those messages stay in the topic and are redelivered.", topic))
	}
}
