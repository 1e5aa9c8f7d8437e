package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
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
		o, err := q.compare(ctx, read, m)
		// A message's age starts again in a parked or FIFO queue, so a Terraform plan accepts a retention shorter than
		// the work queue's there. Only warn about it, as for a topic that follows no naming convention (Custom).
		restartsAge := q.role == topology.RoleParked || q.role == topology.RoleDeadLetter && q.Type == sqstopology.FIFO
		if m.Convention == topology.Custom || restartsAge {
			report.Warnings = append(report.Warnings, removeAcceptableDifferences(&o)...)
		}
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

// compare reads the queue and compares it with the manifest.
func (q sqsQueue) compare(ctx context.Context, read Read, m topology.Manifest) (verify.Object, error) {
	o := verify.Object{Kind: verify.Queue, Name: q.Name, Role: q.role, Status: verify.Present}
	live, err := read(ctx, q.ManifestQueue)
	switch {
	case errors.Is(err, ErrNotFound):
		o.Status = verify.Missing
		return o, nil
	case err != nil:
		o.Status = verify.Unknown
		return o, err
	}
	depth := live.Depth()
	o.Messages = &verify.Depth{
		Queue: q.Name, Total: int64(depth.Total()), Ready: int64(depth.Visible), Unacknowledged: int64(depth.InFlight), Exists: true, Known: true,
	}
	if q.role == topology.RoleWork {
		o.Differences = workDifferences(sqstopology.Attributes(q.Attributes), live.Attributes)
	} else {
		o.Differences = q.failureQueueDifferences(live.Attributes, m)
	}
	return o, nil
}

// removeAcceptableDifferences removes the differences that a Terraform plan can accept: the work queue's redrive allow
// policy, and the retention of a dead-letter or parked queue. It returns a warning for a short retention.
func removeAcceptableDifferences(o *verify.Object) (warnings []string) {
	o.Differences = slices.DeleteFunc(o.Differences, func(d topology.Difference) bool {
		if o.Role == topology.RoleWork {
			return d.Key == sqstopology.AttrRedriveAllowPolicy
		}
		if d.Key != sqstopology.AttrRetention {
			return false
		}
		warnings = append(warnings, fmt.Sprintf("The retention of %s %q is %s seconds and should be %s: %s.", o.Role.Text(), o.Name, d.Live, d.Want, d.Explanation))
		return true
	})
	return warnings
}

// workDifferences compares the work queue's attributes. A manifest has all of them except the access policy.
func workDifferences(want, have sqstopology.Attributes) []topology.Difference {
	want = maps.Clone(want)
	// Expect no redrive allow policy. The key is added here, because a manifest omits unset attributes.
	want[sqstopology.AttrRedriveAllowPolicy] = ""
	return sqstopology.DiffAttributes(want, have)
}

// failureQueueDifferences checks a dead-letter or parked queue, whose attributes are not in the manifest. It checks the
// type, and the settings that would keep messages out or expire them early.
func (q sqsQueue) failureQueueDifferences(have sqstopology.Attributes, m topology.Manifest) []topology.Difference {
	var out []topology.Difference
	addDifference := func(key, want, live, explanation string) {
		out = append(out, topology.Difference{
			Key: key, Want: want, Live: live, Meaning: topology.ChangesBehaviour, Explanation: explanation,
		})
	}
	if want := q.Type == sqstopology.FIFO; want != have.FIFO() {
		addDifference(sqstopology.AttrFIFO, strconv.FormatBool(want), strconv.FormatBool(have.FIFO()),
			"SQS moves messages only between queues of the same type, and a queue's type cannot be changed")
	}
	if q.role == topology.RoleDeadLetter && !have.Allows(m.WorkQueue.ARN) {
		want := topology.CanonicalJSON(map[string]any{"redrivePermission": "byQueue", "sourceQueueArns": []any{m.WorkQueue.ARN}})
		addDifference(sqstopology.AttrRedriveAllowPolicy, want, have[sqstopology.AttrRedriveAllowPolicy],
			"the policy excludes the work queue: failed messages stay in the work queue, "+
				"and are redelivered until their retention period ends")
	}
	if workRetention := sqstopology.Attributes(m.WorkQueue.Attributes).Retention(); have.Retention() < workRetention {
		explanation := fmt.Sprintf("the retention period is only %s, which is shorter than the work queue's",
			topology.FormatDuration(have.Retention()))
		if q.role == topology.RoleDeadLetter && q.Type == sqstopology.Standard {
			explanation = "SQS measures retention from the original send time, " +
				"so a message that fails late is silently deleted on arrival"
		}
		addDifference(sqstopology.AttrRetention, fmt.Sprintf("at least %d", int64(workRetention.Seconds())),
			strconv.FormatInt(int64(have.Retention().Seconds()), 10), explanation)
	}
	return out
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
		Explanation: fmt.Sprintf("the dead-letter queue does not exist: failed messages stay in the work queue, "+
			"and are redelivered until their retention period of %s ends",
			topology.FormatDuration(sqstopology.Attributes(m.WorkQueue.Attributes).Retention())),
	})
}
