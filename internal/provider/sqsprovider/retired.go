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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// SQS cannot rename a queue, and has no delete-if-empty operation. Clients also use the old URL until they are
// redeployed. A rename therefore creates the new queue and retires the old one, which stays until the user removes it.

// tagSuccessor tags the old queue of a rename with the new queue's name. If the apply is killed before it saves the
// state, the tag shows that the new queue belongs to the resource. Errors are ignored, because IAM may forbid tagging,
// and adopt_existing can also recover from a killed apply.
func (w queueWrite) tagSuccessor(ctx context.Context) {
	if w.state != nil {
		tags := map[string]string{sqsadmin.SuccessorTag: w.queue.Name}
		_ = w.loc.client.Tag(ctx, w.loc.address(w.state.queueName()), tags)
	}
}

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

// queuesExcept lists the resource's queues other than name.
func (m *queueModel) queuesExcept(ctx context.Context, name string) []string {
	return slices.DeleteFunc(m.queueNames(ctx), func(other string) bool { return other == name })
}

// refreshRetired forgets the retired queues that were deleted, and adds a queue that a killed rename has created.
func (rt *runtime) refreshRetired(ctx context.Context, m *queueModel, loc location, tags map[string]string) error {
	names := m.queuesExcept(ctx, m.queueName())
	// Ignore the tag if it is in the resource's tags attribute. An import copies it there, so that an imported queue
	// does not take over the successor of another resource.
	_, isConfigured := m.Tags.Elements()[sqsadmin.SuccessorTag]
	if successor := tags[sqsadmin.SuccessorTag]; successor != "" && !isConfigured && !m.owns(ctx, successor) {
		names = append(names, successor)
	}
	var remainingNames []string
	for _, name := range names {
		switch live, err := loc.client.KnownAttributes(ctx, loc.address(name)); {
		case err == nil:
			remainingNames = append(remainingNames, name)
			rt.recordLiveAttributes(loc.address(name).ARN, live.Attributes)
		case !errors.Is(err, sqsadmin.ErrNotFound):
			return err
		}
	}
	m.Retired = tfutil.OptionalSet(remainingNames)
	return nil
}

// planRetired plans which of the resource's earlier queues stay.
func (p *resourcePlan) planRetired(ctx context.Context) {
	names, deletesRetired := p.state.queuesExcept(ctx, p.plan.queueName()), p.plan.DeleteNonEmpty.ValueBool()
	switch {
	case len(names) == 0, deletesRetired:
		p.plan.Retired = types.SetNull(types.StringType)
	case p.plan.ARN.IsUnknown(), p.plan.DeleteNonEmpty.IsUnknown():
		p.plan.Retired = types.SetUnknown(types.StringType)
	default:
		p.plan.Retired = tfutil.OptionalSet(names)
	}
	if p.plan.ARN.IsUnknown() {
		return
	}
	diags := &p.resp.Diagnostics
	for _, name := range names {
		p.rt.claim(p.state.siblingARN(name), tfutil.RenamesFrom, diags)
		if deletesRetired {
			p.rt.claimUse(namedByTopic, p.state.siblingARN(name), tfutil.Destroys, diags)
		}
		switch {
		case !p.mayQuerySQS():
		case deletesRetired:
			p.rt.refuseLoss(ctx, diags, name, plannedDeletion{verb: verbDestroys, acceptsLoss: true})
		default:
			p.checkRetirement(ctx, name)
			p.warnOfRetired(ctx, name)
		}
	}
}

// checkRetirement refuses the rename of a topic whose backlog does not drain.
func (p *resourcePlan) checkRetirement(ctx context.Context, name string) {
	retiresWorkQueue := p.resourceType == topicTypeName && name == p.state.queueName()
	if !retiresWorkQueue || p.plan.DeleteNonEmpty.IsUnknown() {
		return
	}

	err := p.loc.client.CheckRetirement(ctx, p.loc.address(name))
	if errors.As(err, new(*sqsadmin.BacklogError)) {
		tfutil.AddError(&p.resp.Diagnostics, fmt.Sprintf("Queue %q would lose messages", name), err)
	} else {
		p.rt.warnUnchecked(&p.resp.Diagnostics, err)
	}
}

// warnOfRetired warns of a retired queue, with its message count and the steps to remove it.
func (p *resourcePlan) warnOfRetired(ctx context.Context, name string) {
	contents := "no messages now"
	if depth := p.rt.depth(ctx, name, &p.resp.Diagnostics); depth.Total() > 0 {
		contents = depth.String()
	}
	steps := topology.RetiredSteps(topology.RoleWork)
	if p.resourceType != topicTypeName {
		steps = topology.RetiredSteps(topology.RoleDeadLetter) + " Check that no queue redrives to it."
	}
	p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q is retired", name), fmt.Sprintf(
		"The resource now has queue %q. Clients with the old manifest still use the old one, which holds %s. No message "+
			"moves by itself, and SQS deletes each at the end of its retention.\n%s Then apply once with "+
			"delete_non_empty = true, or run:\n  aws sqs delete-queue --region %s --queue-url %s",
		p.plan.queueName(), contents, steps, p.loc.scope.Region, p.loc.address(name).URL))
}
