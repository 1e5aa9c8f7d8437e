package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Read reads a queue of Amazon SQS. The error matches [ErrNotFound] if there is none.
type Read func(ctx context.Context, q topology.ManifestQueue) (LiveQueue, error)

// Verify compares a topic's manifest with the live queues. A queue that the caller may not read is reported as unknown.
// Verify fails if SQS does not answer or does not accept the credentials.
func Verify(ctx context.Context, read Read, m topology.Manifest) (verify.Report, error) {
	report := verify.Report{Topic: m.Topic, Notes: []string{"SQS does not report a queue's consumers, and its message counts are approximate."}}
	queues := []sqsQueue{{m.WorkQueue, topology.RoleWork}}
	for _, failureQueue := range []struct {
		target *topology.ManifestTarget
		role   topology.Role
	}{{m.DeadLetter, topology.RoleDeadLetter}, {m.Parked, topology.RoleParked}} {
		if failureQueue.target != nil {
			queues = append(queues, sqsQueue{failureQueue.target.ManifestQueue, failureQueue.role})
		}
	}
	for _, q := range queues {
		o, err := q.compare(ctx, read, m, &report)
		if topology.Breaking(o.Differences) {
			o.Status = verify.Drifted
		}
		if denied, _ := sqsapi.Denied(err); denied {
			report.Unseen = append(report.Unseen, err.Error())
		} else if err != nil {
			return verify.Report{}, err
		}
		report.Objects = append(report.Objects, o)
	}
	checkRedriveTarget(&report, m)
	return report, nil
}

// sqsQueue is a queue of a manifest.
type sqsQueue struct {
	topology.ManifestQueue
	role topology.Role
}

// compare reads the queue and compares it with the manifest. It adds the queue's hazards and tolerated attributes to
// the report.
func (q sqsQueue) compare(
	ctx context.Context, read Read, m topology.Manifest, report *verify.Report,
) (verify.Object, error) {
	o := verify.Object{Kind: verify.Queue, Name: q.Name, Role: q.role, Status: verify.Present}
	live, err := read(ctx, q.ManifestQueue)
	switch {
	case errors.Is(err, ErrNotFound):
		o.Status = verify.Missing
		o.Absence = topology.Finding{Loss: topology.LossCertain, Effect: sqstopology.DeletionEffect(q.role)}
		return o, nil
	case err != nil:
		o.Status = verify.Unknown
		return o, err
	}
	depth := live.Depth()
	o.Messages = &verify.Depth{
		Queue: q.Name, Total: int64(depth.Total()), Ready: int64(depth.Visible), Unacknowledged: int64(depth.InFlight), Exists: true, Known: true,
	}
	o.Differences = q.differences(live.Attributes, m)

	judgment := sqstopology.Judge(sqstopology.Subject{
		Name: q.Name, ARN: q.ARN, Role: q.role, Live: live.Attributes, Manifest: m,
	})
	report.Tolerated = append(report.Tolerated, judgment.Tolerated...)
	for _, h := range judgment.Hazards {
		if h.Difference.Key != "" {
			o.Differences = append(o.Differences, h.Difference)
		} else {
			report.AddHazards(h)
		}
	}
	return o, nil
}

// differences compares the attributes that a manifest states: all of the work queue's except the access policy, and the
// type of the other queues.
func (q sqsQueue) differences(have sqstopology.Attributes, m topology.Manifest) []topology.Difference {
	if q.role == topology.RoleWork {
		want := maps.Clone(sqstopology.Attributes(q.Attributes))
		if m.Convention != topology.Custom {
			want[sqstopology.AttrRedriveAllowPolicy] = "" // a manifest omits unset attributes
		}
		return sqstopology.DiffAttributes(want, have)
	}

	isFIFO := q.Type == sqstopology.FIFO
	if isFIFO == have.FIFO() {
		return nil
	}
	return []topology.Difference{{
		Key: sqstopology.AttrFIFO, Want: strconv.FormatBool(isFIFO), Live: strconv.FormatBool(have.FIFO()),
		Meaning:     topology.ChangesBehaviour,
		Explanation: "SQS moves messages only between queues of the same type, and a queue's type cannot be changed.",
	}}
}

// checkRedriveTarget marks the work queue as drifted if its dead-letter queue is missing.
func checkRedriveTarget(r *verify.Report, m topology.Manifest) {
	work := &r.Objects[0]
	if m.DeadLetter == nil || r.Objects[1].Status != verify.Missing || work.Status == verify.Missing || work.Status == verify.Unknown {
		return
	}
	work.Status = verify.Drifted
	work.Differences = append(work.Differences, topology.Difference{
		Key: verify.KeyRedriveTarget, Want: m.DeadLetter.ARN, Meaning: topology.ChangesBehaviour,
		Loss: topology.LossPossible, Cause: "The dead-letter queue does not exist.",
		Explanation: fmt.Sprintf("Failed messages stay in the work queue, "+
			"and are redelivered until their retention period of %s ends.",
			topology.FormatDuration(sqstopology.Attributes(m.WorkQueue.Attributes).Retention())),
	})
}
