package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// SQS cannot rename a queue, and has no delete-if-empty operation. Clients also use the old URL until they are
// redeployed. A rename therefore creates the new queue and retires the old one, which stays until the user removes it.

// successorTag is set on the old queue before the new one is created. If the apply is killed before it saves the state,
// the tag shows that the new queue belongs to the resource.
const successorTag = "redeliver:renamed-to"

// queueName is the name of the resource's current queue.
func (m *queueModel) queueName() string {
	_, name, _ := sqstopology.ParseARN(m.ARN.ValueString())
	return name
}

// siblingARN is the ARN of another queue in the same region and account.
func (m *queueModel) siblingARN(name string) string {
	return strings.TrimSuffix(m.ARN.ValueString(), m.queueName()) + name
}

// queueNames lists the retired queues and then the current one. m may be nil.
func (m *queueModel) queueNames(ctx context.Context) []string {
	if m == nil {
		return nil
	}
	return append(tfutil.StringsOf(ctx, m.Retired), m.queueName())
}

func (m *queueModel) owns(ctx context.Context, name string) bool {
	return slices.Contains(m.queueNames(ctx), name)
}

// queuesBeside lists the resource's queues other than this one.
func (m *queueModel) queuesBeside(ctx context.Context, name string) []string {
	return slices.DeleteFunc(m.queueNames(ctx), func(other string) bool { return other == name })
}

func (m *queueModel) setRetired(names []string) {
	if m.Retired = types.SetNull(types.StringType); len(names) > 0 {
		m.Retired = tfutil.StringSet(names)
	}
}

// refreshRetired forgets the retired queues that were deleted, and adds a queue that a killed rename has created.
func (rt *runtime) refreshRetired(ctx context.Context, m *queueModel, place location, tags map[string]string) error {
	names := m.queuesBeside(ctx, m.queueName())
	// An import copies the tag into tags, so that another resource's successor is not taken over.
	_, configured := m.Tags.Elements()[successorTag]
	if successor := tags[successorTag]; successor != "" && !configured && !m.owns(ctx, successor) {
		names = append(names, successor)
	}
	var left []string
	for _, name := range names {
		switch live, err := place.client.KnownAttributes(ctx, place.address(name)); {
		case err == nil:
			left = append(left, name)
			rt.noteRefreshed(place.address(name).ARN, live.Attributes)
		case !errors.Is(err, sqsadmin.ErrNotFound):
			return err
		}
	}
	m.setRetired(left)
	return nil
}

// planRetired plans which of the resource's earlier queues stay.
func (p *planning) planRetired(ctx context.Context) {
	names, drops := p.before.queuesBeside(ctx, p.plan.queueName()), p.plan.DeleteNonEmpty.ValueBool()
	switch {
	case len(names) == 0, drops:
		p.plan.setRetired(nil)
	case p.plan.ARN.IsUnknown(), p.plan.DeleteNonEmpty.IsUnknown():
		p.plan.Retired = types.SetUnknown(types.StringType)
	default:
		p.plan.setRetired(names)
	}
	if p.plan.ARN.IsUnknown() {
		return
	}
	diags := &p.resp.Diagnostics
	for _, name := range names {
		p.rt.claim(p.before.siblingARN(name), tfutil.Leaves, diags)
		if drops {
			p.rt.claimUse(namedByTopic, p.before.siblingARN(name), tfutil.Destroys, diags)
		}
		switch {
		case !p.asksLive():
		case drops:
			p.rt.refuseLoss(ctx, diags, name, loss{fate: destroys, accepted: true})
		default:
			p.warnOfRetired(ctx, name)
		}
	}
}

// warnOfRetired says what a retired queue holds, and how to remove it.
func (p *planning) warnOfRetired(ctx context.Context, name string) {
	contents := "no messages now"
	if depth := p.rt.depth(ctx, name, &p.resp.Diagnostics); depth.Total() > 0 {
		contents = depth.String()
	}
	steps := "redeploy the publishers, let the consumers drain it, and redeploy them"
	if p.resourceType != topicTypeName {
		steps = "redeploy the consumers, check that no queue redrives to it, and replay its messages with the old manifest"
	}
	p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q is retired", name), fmt.Sprintf(
		"The resource now has queue %q. Clients with the old manifest still use the old one, which holds %s. No message "+
			"moves by itself, and SQS deletes each at the end of its retention.\nAfter the apply, %s. Then apply once with "+
			"delete_non_empty = true, or run:\n  aws sqs delete-queue --region %s --queue-url %s",
		p.plan.queueName(), contents, steps, p.place.where.Region, p.place.address(name).URL))
}
