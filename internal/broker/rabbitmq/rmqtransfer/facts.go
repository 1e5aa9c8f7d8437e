package rmqtransfer

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// optionalTimeout bounds a request to the management API whose answer a run can do without.
const optionalTimeout = 5 * time.Second

// facts is what one run knows about a vhost. It asks the management API, and falls back on AMQP and the manifest.
type facts struct {
	vhost  string
	source *source
	// api is nil if the management API is not configured, or if it failed with err.
	api Management
	err error
}

// facts connects to the management API. It gives up early unless the API is required.
func (q Queue) facts(ctx context.Context, s *source, required bool) facts {
	f := facts{vhost: q.m.VHost, source: s}
	if q.cfg.Management == nil {
		return f
	}
	if !required {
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

// deliveries returns a queue's settings. Unless live is set they are the manifest's, and err may say why.
func (f facts) deliveries(ctx context.Context, q topology.ManifestQueue) (d rmqtopology.Deliveries, live bool, err error) {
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
func (f facts) routes(ctx context.Context) (*routes.Map, error) {
	if f.api == nil {
		return nil, f.err
	}
	vhost, _, err := f.api.Follow(ctx, f.vhost)
	return vhost, err
}

// unacked counts other clients' unacked messages. A quorum queue's count is up to 10 seconds old, so without a consumer
// it may be left over from a finished scan.
func (f facts) unacked(ctx context.Context, q topology.ManifestQueue, consumers int) *int64 {
	if f.api == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	n := f.api.Unacked(ctx, f.vhost, q.Name)
	if n == nil || *n == 0 || consumers > 0 {
		return n
	}
	if d, _, _ := f.deliveries(ctx, q); d.Queue.Type != rmqtopology.Classic {
		return nil
	}
	return n
}

// migration describes a queue's unfinished migration, or returns "". Over AMQP, RabbitMQ 4.3 shows a migration only to
// a user who has a permission on its exchange.
func (f facts) migration(ctx context.Context, queue string) string {
	names := rmqtopology.Queue{Name: queue}.Migrating()
	migrating, known := false, false
	if f.api != nil {
		answer, err := f.api.IsMigrating(ctx, f.vhost, queue)
		migrating, known = answer, err == nil
	}
	if !known {
		migrating = f.source.hasExchange(names.Switch)
	}
	if !migrating {
		return ""
	}
	return fmt.Sprintf("the migration of queue %q is not finished, and messages may be waiting in queue %q: "+
		"if no apply is running, run terraform apply to finish it", queue, names.Queue.Name)
}
