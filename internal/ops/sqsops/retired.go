package sqsops

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// errTagsDenied says that the user may not read the tags that name retired queues. The role operator may not.
var errTagsDenied = errors.New("queues from before a rename are not checked without " + sqstopology.ActionListTags)

// retired reads the queues that renames of a queue have left. It does not repeat a denied request, because AWS logs
// each one.
func (r *Region) retired(ctx context.Context, q topology.ManifestQueue) ([]sqsadmin.RetiredQueue, error) {
	if _, wasDenied := r.deniedTags.Load(q.URL); wasDenied {
		return nil, errTagsDenied
	}

	queues, err := r.Admin.Retired(ctx, sqsadmin.Address{Name: q.Name, URL: q.URL, ARN: q.ARN})
	switch denied, _ := sqsapi.Denied(err); {
	case denied:
		r.deniedTags.Store(q.URL, true)
		return nil, errTagsDenied
	case errors.Is(err, sqsadmin.ErrNotFound):
		return nil, nil
	}

	for i, old := range queues {
		if denied, _ := sqsapi.Denied(old.Err); denied {
			queues[i].Err = fmt.Errorf("the credentials lack %s or %s on %s", sqstopology.ActionGetAttributes,
				sqstopology.ActionListTags, old.ARN)
		}
	}
	return queues, withAdvice(ctx, q.ARN, err)
}

// FormerQueues implements [ops.Renamed].
func (t *topic) FormerQueues(ctx context.Context, q topology.ManifestQueue) ([]ops.FormerQueue, error) {
	retired, err := t.retired(ctx, q)
	if errors.Is(err, errTagsDenied) {
		return nil, nil
	}

	var queues []ops.FormerQueue
	for _, old := range retired {
		queues = append(queues, ops.FormerQueue{
			Name: old.Name, Messages: int64(old.Depth.Total()), Err: old.Err, Forget: t.forgetCommand(q, old.Name),
		})
	}
	return queues, err
}

func (r *Region) forgetCommand(q topology.ManifestQueue, retiredName string) string {
	return fmt.Sprintf("aws sqs untag-queue --region %s --queue-url %s --tag-keys %s", r.Name, q.URL,
		sqsadmin.RetiredTagPrefix+retiredName)
}

// reportRetired adds the predecessors of a queue to a status, if they have messages and no consumer has received any.
func (t *topic) reportRetired(s *ops.Status, q ops.Queue, retired []sqsadmin.RetiredQueue) {
	fix := "run consumers with the old manifest until it is empty, and redeploy its publishers"
	if q.Role != topology.RoleWork {
		fix = "replay that queue by its name"
	}

	for _, old := range retired {
		switch {
		case old.Err != nil:
			s.Unchecked = append(s.Unchecked, fmt.Sprintf("retired queue %q could not be read: %v. If it was deleted, run: %s",
				old.Name, old.Err, t.forgetCommand(q.Manifest, old.Name)))
		case old.Depth.Visible > 0 && old.Depth.InFlight == 0:
			s.NeedsAttention = append(s.NeedsAttention, fmt.Sprintf("retired queue %q has %s available and none in flight, "+
				"and SQS deletes messages at the end of their retention: %s", old.Name, ops.MessageCount(old.Depth.Visible), fix))
		}
	}
}
