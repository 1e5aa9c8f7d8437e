package sqstransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Selection says which messages a run takes.
type Selection = transfer.Selection[*types.Message]

type queue struct {
	client   *sqs.Client
	manifest topology.Manifest
	source   topology.ManifestQueue
}

// options describe one run: a scan, a move or a purge.
type options struct {
	Selection
	queue
	to transfer.Target
	// target has no name in a scan or a purge. maxSize is its limit for a message, in bytes.
	target  topology.ManifestQueue
	maxSize int
	// startDepth has the source's message counts at the time startedAt, which is measured by the clock of SQS.
	startDepth depth
	startedAt  time.Time
}

// Open opens a topic's dead-letter or parked queue.
func Open(client *sqs.Client, m topology.Manifest, source topology.ManifestQueue) transfer.Queue[*types.Message] {
	return queue{client, m, source}
}

// Sibling is the queue of that name in the account and region of q.
func Sibling(q topology.ManifestQueue, name string) topology.ManifestQueue {
	return topology.ManifestQueue{
		Name: name, URL: strings.TrimSuffix(q.URL, q.Name) + name, ARN: strings.TrimSuffix(q.ARN, q.Name) + name,
	}
}

// IsFIFO reports whether a queue is a FIFO queue. SQS requires the suffix .fifo in such a queue's name.
func IsFIFO(q topology.ManifestQueue) bool { return strings.HasSuffix(q.Name, ".fifo") }

func (q queue) Abilities() transfer.Abilities {
	return transfer.Abilities{Broker: "Amazon SQS", BlocksGroups: IsFIFO(q.source)}
}

func (q queue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	o := options{Selection: s, queue: q, to: to}
	if to.IsSet() {
		o.target = Sibling(q.manifest.WorkQueue, cmp.Or(to.Queue, q.manifest.WorkQueue.Name))
	}
	if err := o.check(ctx); err != nil {
		return transfer.Report{Left: -1, RoutingKey: o.target.Name}, withCause(ctx, err)
	}
	if o.canUseTask(ctx) {
		return replayByTask(ctx, o)
	}
	return move(ctx, o)
}

// check reads both queues, and refuses a run that could lose messages. It skips a check if IAM denies the read that the
// check needs.
func (o *options) check(ctx context.Context) error {
	if err := transfer.ValidatePace(o.Limit, o.Rate); err != nil {
		return err
	}
	if o.target.Name == o.source.Name {
		return errors.New("the target is the source queue: choose another queue")
	}
	var clock serviceClock
	live, err := o.attributes(ctx, o.source, clock.intercept)
	if err != nil {
		return err
	}
	o.startDepth, o.startedAt = depthOf(live), clock.now()
	if o.to.IsSet() {
		target, err := o.attributes(ctx, o.target)
		if err != nil {
			return err
		}
		o.maxSize = MaxSize(target)
	}
	if o.to.AcceptLoss {
		return nil
	}
	if redriveTarget, maxReceives, ok := live.RedriveTarget(); ok && (o.DryRun || o.Filter != nil || o.Patch != nil) {
		return fmt.Errorf("a scan may move messages out of queue %q: its redrive policy moves a message to %s after %d "+
			"receives, and a scan counts as a receive; remove that policy, or %s",
			o.source.Name, redriveTarget, maxReceives, transfer.AcceptTheLoss)
	}
	if d := o.manifest.Discovery; d != nil && d.WholeQueue && len(d.ByName) > 0 && o.startDepth.inFlight > 0 {
		return fmt.Errorf("queue %q may be a work queue in use: no queue redrives to it, and it has messages in "+
			"flight. A scan would hide messages from its consumers. Stop them, or %s", o.source.Name, transfer.AcceptTheLoss)
	}
	return nil
}

// newReport is the report of a run that has not read a message yet.
func (o options) newReport() transfer.Report {
	r := transfer.Report{Found: o.startDepth.waiting(), Left: -1, RoutingKey: o.target.Name, Observer: o.Observer}
	if o.startDepth.isKnown {
		r.Unacked = new(int64(o.startDepth.inFlight))
	}
	return r
}
