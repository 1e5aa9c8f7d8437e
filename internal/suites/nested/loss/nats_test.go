package loss_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

var natsBroker = broker{
	name:     natstopology.Name,
	variants: []variant{{name: "stream"}},
	refusals: []refusal{refuseSome, refuseUnconfirmed, refuseMissing},
	start:    func(*testing.T) func(*topic) driver { return newNATS },
}

type natsDriver struct {
	tp     *topic
	server *natsServer
	// queues has the settings of each queue by its name.
	queues map[string]topology.JetStreamQueue
}

func newNATS(tp *topic) driver {
	d := &natsDriver{tp, newNATSServer(tp.t), map[string]topology.JetStreamQueue{tp.work.Name: *tp.work.JetStream}}
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
		name := tp.contract.QueueOf(role).Name
		d.queues[name] = natstopology.FailureQueue{Role: role, Name: name}.Queue()
	}
	conn := d.dial()
	for _, q := range d.queues {
		testkit.Must(tp.t, natsadmin.Apply(tp.t.Context(), conn, q))
	}
	return d
}

func (d *natsDriver) dial() *natsapi.Conn {
	conn, err := natsapi.Dial(d.tp.t.Context(), natsapi.Config{URL: d.server.url})
	testkit.Must(d.tp.t, err)
	d.tp.t.Cleanup(conn.Close)
	return conn
}

func (d *natsDriver) config() nats.Config {
	return nats.Config{
		Manifest: d.tp.manifest, Consumer: d.tp.config, Publisher: d.tp.publisherConfig, URL: d.server.url,
	}
}

func (d *natsDriver) environment() map[string]string {
	return map[string]string{"REDELIVER_NATS_URL": d.server.url}
}

func (d *natsDriver) open(handler redeliver.Handler) (runner, error) {
	cfg := d.config()
	cfg.Handler = handler
	return nats.Open(d.tp.t.Context(), cfg)
}

func (d *natsDriver) openDead(handler redeliver.DeadHandler) (runner, error) {
	return nats.HandleDead(d.tp.t.Context(), d.config(), handler)
}

func (d *natsDriver) openPublisher() (redeliver.Publisher, error) {
	cfg := d.config()
	cfg.URL = strings.Replace(cfg.URL, "//", "//publisher@", 1) // so that it shares no connection with a consumer
	return nats.OpenPublisher(d.tp.t.Context(), cfg)
}

func (d *natsDriver) replay(o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	return nats.Replay(d.tp.t.Context(), d.config(), o)
}

func (d *natsDriver) purge(body string) (transfer.Report, error) {
	q := natstransfer.Open(d.dial(), d.tp.contract, d.tp.dead)
	return discard(d.tp, q, body, func(m *natstransfer.Message) string { return string(m.Data) })
}

func (d *natsDriver) deleteQueue(q topology.ManifestQueue) (planErr, applyErr error) {
	conn, change := d.dial(), natsadmin.Change{From: new(d.queues[q.Name])}
	report, err := natsadmin.Check(d.tp.t.Context(), conn, change, new(natsadmin.Budget))
	testkit.Must(d.tp.t, err)
	_, err = natsadmin.Write(d.tp.t.Context(), conn, change)
	return objection(report.Consequences), err
}

func (d *natsDriver) stored(q topology.ManifestQueue) (bodies []string) {
	d.server.mu.Lock()
	defer d.server.mu.Unlock()
	if s := d.server.streams[q.JetStream.Stream]; s != nil {
		for _, m := range s.messages {
			bodies = append(bodies, string(m.Data))
		}
	}
	return bodies
}

func (d *natsDriver) refuse(q topology.ManifestQueue, how refusal) {
	d.server.mu.Lock()
	defer d.server.mu.Unlock()
	if how == refuseMissing {
		delete(d.server.streams, q.JetStream.Stream)
	} else {
		d.server.streams[q.JetStream.Stream].refusal = how
	}
}

func (d *natsDriver) disconnect() { d.server.disconnect() }
