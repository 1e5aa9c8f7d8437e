package rmqtransfer

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// optionalTimeout bounds a request to the management API whose answer a run (one move, scan or purge) can do without.
const optionalTimeout = 5 * time.Second

// vhostInfo looks up a vhost's queues and routes for one run. It asks the management API, and falls back on AMQP and
// the manifest (the topic's expected topology).
type vhostInfo struct {
	vhost  string
	source *source
	// api is nil if the management API is not configured, or if it failed with err.
	api Management
	err error
}

// vhostInfo connects to the management API. If isRequired is false, it gives up after optionalTimeout.
func (q Queue) vhostInfo(ctx context.Context, s *source, isRequired bool) vhostInfo {
	f := vhostInfo{vhost: q.manifest.VHost, source: s}
	if q.cfg.Management == nil {
		return f
	}
	if !isRequired {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, optionalTimeout)
		defer cancel()
	}
	f.api, f.err = q.cfg.Management(ctx)
	if f.err != nil {
		f.api = nil
	}
	return f
}

// queueSettings returns a queue's settings. If isLive is false, they come from the manifest instead of the broker, and
// err may say why.
func (f vhostInfo) queueSettings(
	ctx context.Context, q topology.ManifestQueue,
) (d rmqtopology.Deliveries, isLive bool, err error) {
	err = f.err
	if f.api != nil {
		d, err = f.api.Deliveries(ctx, f.vhost, q)
		if err == nil {
			return d, true, nil
		}
	}
	d = rmqtopology.DeliveriesOf(q)
	d.VHost = f.vhost
	return d, false, err
}

// routes returns the vhost's routes. The management API must be configured.
func (f vhostInfo) routes(ctx context.Context) (*routes.Map, error) {
	if f.api == nil {
		return nil, f.err
	}
	vhost, _, err := f.api.Follow(ctx, f.vhost)
	return vhost, err
}

// countUnacked counts other clients' unacked messages. It returns nil if the number is unknown. It also returns nil if
// a quorum queue without consumers reports unacked messages: that number is up to 10 seconds old, and may be left over
// from a finished scan.
func (f vhostInfo) countUnacked(ctx context.Context, q topology.ManifestQueue, consumers int) *int64 {
	if f.api == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	n := f.api.Unacked(ctx, f.vhost, q.Name, consumers > 0)
	if n == nil || *n == 0 || consumers > 0 {
		return n
	}
	if d, _, _ := f.queueSettings(ctx, q); d.Queue.Type != rmqtopology.Classic {
		return nil
	}
	return n
}

// describeMigration describes a queue's unfinished migration (its recreation with new arguments), or returns "".
// Without the management API, it checks over AMQP whether the migration's temporary exchange exists. RabbitMQ 4.3 shows
// that exchange only to a user who has a permission on it.
func (f vhostInfo) describeMigration(ctx context.Context, queue string) string {
	names := rmqtopology.Queue{Name: queue}.Migrating()
	isMigrating, isKnown := false, false
	if f.api != nil {
		answer, err := f.api.IsMigrating(ctx, f.vhost, queue)
		isMigrating, isKnown = answer, err == nil
	}
	if !isKnown {
		isMigrating = f.source.hasExchange(names.Switch)
	}
	if !isMigrating {
		return ""
	}
	return fmt.Sprintf("the migration of queue %q is not finished, and messages may be waiting in queue %q: "+
		"if no apply is running, run terraform apply to finish it", queue, names.TempQueue.Name)
}
