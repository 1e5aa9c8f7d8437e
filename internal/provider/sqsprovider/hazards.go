package sqsprovider

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func (p *resourcePlan) reportHazards(ctx context.Context, hazards ...topology.Finding) {
	p.rt.ReportHazards(hazards, tfutil.StringsOf(ctx, p.plan.AcknowledgeWarnings), &p.resp.Diagnostics)
}

// reportDenials reports the hazards of an access policy that the apply leaves on the resource's queue.
func (p *resourcePlan) reportDenials(ctx context.Context, name string) {
	if p.ownsPolicy {
		return
	}

	arn := p.plan.ARN.ValueString()
	p.reportHazards(ctx, sqstopology.Denials(name, arn, p.rt.liveAttributesOf(arn)[sqstopology.AttrPolicy])...)
}

// judgeFailureQueue reports the hazards that the apply leaves on a topic's dead-letter or parked queue. The parameter
// live is nil if the queue was not read.
func (p *resourcePlan) judgeFailureQueue(
	ctx context.Context, spec sqstopology.Spec, role topology.Role, live sqstopology.Attributes,
) {
	manifest, err := spec.Manifest()
	if err != nil {
		return // setManifest reports it
	}

	queue := manifest.QueueOf(role)
	subject := sqstopology.Subject{
		Name: queue.Name, ARN: queue.ARN, Role: role, Live: live, Manifest: manifest, HandlerTimeout: spec.HandlerTimeout,
		// A run without a refresh may be an apply, which does not plan the unchanged resource that owns the queue.
		IsConfigured: !p.rt.Refreshed.Load(),
	}

	// A literal name creates no dependency, so Terraform may plan the queue's repair later.
	judge := func(context.Context) (hazards []topology.Finding, isFinal bool) {
		p.rt.mu.Lock()
		defer p.rt.mu.Unlock()

		if planned, isPlanned := p.rt.plannedAttributes[queue.ARN]; isPlanned {
			subject.Live = planned
			subject.IsConfigured = true
		}
		if subject.Live != nil {
			hazards = sqstopology.Judge(subject).Hazards
		}
		return hazards, subject.IsConfigured
	}

	acknowledged := tfutil.StringsOf(ctx, p.plan.AcknowledgeWarnings)
	p.rt.ReportOpenHazards(ctx, &p.resp.Diagnostics, topicSubject(spec), acknowledged, judge)
}

func topicSubject(spec sqstopology.Spec) string { return fmt.Sprintf("topic %q", spec.Topic) }
