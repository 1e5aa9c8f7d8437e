package sqsops

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Check verifies and audits topics of one region. Requests cost money, so it judges the queues as the last call of
// [Broker.Statuses] read them, and audits no other queue of the region.
func (b *Broker) Check(ctx context.Context, scope string, manifests []topology.Manifest) []ops.Check {
	region, err := b.Region(ctx, cmp.Or(b.access.Region, scope))
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}

	polled := cmp.Or(b.lastPoll.Load(), &queueReads{})
	c := checker{region: region, polled: polled, unpolled: &queueReads{}}
	checks := ops.CheckEach(ctx, manifests, ops.Check{},
		func(ctx context.Context, m topology.Manifest) (verify.Report, error) {
			return sqsadmin.Verify(ctx, c.attributes, m)
		})

	for i, m := range manifests {
		if audit, err := c.audit(ctx, m); err != nil {
			checks[i].AuditErr = err
		} else {
			checks[i].Audit = &audit
		}
	}
	return checks
}

type checker struct {
	region           *Region
	polled, unpolled *queueReads
}

// attributes reads a queue again only if the poll has no answer about it.
func (c checker) attributes(ctx context.Context, q topology.ManifestQueue) (sqsadmin.LiveQueue, error) {
	if read, found := c.polled.find(c.region, q); found {
		if state, err := read(); err == nil || errors.Is(err, sqsadmin.ErrNotFound) {
			return state.LiveQueue, err
		}
	}

	state, err := c.unpolled.once(c.region, q, func() (queueState, error) {
		live, err := c.region.Attributes(ctx, q)
		return queueState{LiveQueue: live}, err
	})
	return state.LiveQueue, err
}

// audit applies the rules of [Broker.AuditScope] to a topic's queues.
func (c checker) audit(ctx context.Context, m topology.Manifest) (ops.Audit, error) {
	var findings []topology.Finding
	var unreadable []ops.UnreadableStream
	var missing missingDefaults

	queues := ops.QueuesOf(m)
	for _, q := range queues {
		live, err := c.attributes(ctx, q.Manifest)
		if errors.Is(err, sqsadmin.ErrNotFound) {
			continue
		}

		var target sqstopology.Attributes
		if err == nil {
			findings = append(findings, sqstopology.AuditAccess(q.Name, live.Attributes)...)
			target, err = c.redriveTarget(ctx, q.Manifest, live.Attributes)
		}

		switch denied, _ := sqsapi.Denied(err); {
		case denied:
			unreadable = append(unreadable, ops.UnreadableStream{Stream: q.Name, Reason: err.Error()})
		case err != nil:
			return ops.Audit{}, err
		default:
			missing.add(q.Name, live.Attributes, target)
			findings = append(findings, sqstopology.Audit(q.Name, live.Attributes, target)...)
		}
	}

	for i := range findings {
		findings[i].Scope = c.region.Name
	}
	audit := ops.NewAudit(len(queues), findings, missing.notes(), ops.UnreadableNotes(unreadable))
	audit.Unreadable = unreadable
	return audit, nil
}

// redriveTarget returns the attributes of a queue's dead-letter queue, or nil if there is no such queue.
func (c checker) redriveTarget(
	ctx context.Context, source topology.ManifestQueue, live sqstopology.Attributes,
) (sqstopology.Attributes, error) {
	arn, _, hasTarget := live.RedriveTarget()
	if !hasTarget {
		return nil, nil //nolint:nilnil // the audit's rules take nil for a missing queue
	}

	// SQS requires the dead-letter queue to be in the same account and region.
	name := arn[strings.LastIndexByte(arn, ':')+1:]
	parent, _ := path.Split(source.URL)
	target, err := c.attributes(ctx, topology.ManifestQueue{Name: name, URL: parent + name, ARN: arn})
	if errors.Is(err, sqsadmin.ErrNotFound) {
		err = nil
	}
	return target.Attributes, err
}
