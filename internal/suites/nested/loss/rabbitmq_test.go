package loss_test

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

var rabbitMQBroker = broker{
	name: rmqtopology.Name,
	variants: []variant{
		inPlace.via("in-place", "publish"), republish.via("republish", "publish"),
		{name: "ack-each", Topic: redelivertest.Topic{Strategy: "in_place", DeadLetterVia: "reject"}, acksEach: true},
	},
	refusals: []refusal{refuseAll, refuseUnconfirmed, refuseMissing},
	start:    func(t *testing.T) func(*topic) driver { return newVHost(t).newDriver },
}

// vhost is a vhost that several tests share, because creating one is slow.
type vhost struct {
	broker *rmqtest.Broker
	name   string
	conn   *amqp091.Connection
}

func newVHost(t *testing.T) vhost {
	t.Helper()
	b := rmqtest.Shared(t)
	name := rmqtest.VHost(t, b)
	return vhost{b, name, rmqtest.Dial(t, b, name)}
}

func (v vhost) environment() map[string]string {
	b := v.broker
	return map[string]string{
		"REDELIVER_RABBITMQ_ENDPOINTS": b.ManagementURL(), "REDELIVER_RABBITMQ_AMQP_ENDPOINTS": "amqp://" + b.Address(),
		"REDELIVER_RABBITMQ_USERNAME": b.Username(), "REDELIVER_RABBITMQ_PASSWORD": b.Password(),
		"REDELIVER_RABBITMQ_VHOST": v.name,
	}
}

func (v vhost) newAdmin(t *testing.T) *rmqadmin.Client {
	t.Helper()
	admin, err := rmqadmin.New(rmqadmin.Config{
		Endpoints: []string{v.broker.ManagementURL()}, AMQPEndpoints: []string{"amqp://" + v.broker.Address()},
		Username: v.broker.Username(), Password: v.broker.Password(),
	})
	testkit.Must(t, err)
	t.Cleanup(admin.Close)
	return admin
}

// bodies returns the bodies of a queue's ready messages, and requeues the messages.
func (v vhost) bodies(t *testing.T, queue string) (bodies []string) {
	t.Helper()
	ch, err := v.conn.Channel()
	testkit.Must(t, err)
	defer ch.Close()
	for {
		d, ok, err := ch.Get(queue, false)
		testkit.Must(t, err)
		if !ok {
			return bodies
		}
		if d.DeliveryMode != amqp091.Persistent {
			t.Errorf("message %q of queue %q is transient, so a restart of the broker can lose it", d.Body, queue)
		}
		bodies = append(bodies, string(d.Body))
	}
}

type rabbitMQDriver struct {
	vhost
	tp      *topic
	admin   *rmqadmin.Client
	objects rmqtopology.Objects
	// disconnect does not affect publisherProxy.
	proxy, publisherProxy *tcpproxy.Proxy
	dropsRefused          atomic.Bool
	hasOpenedDead         atomic.Bool
}

// newDriver gives the topic a manifest that names the vhost, and creates its queues.
func (v vhost) newDriver(tp *topic) driver {
	spec := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: tp.variant.Name, VHost: v.name},
		DeadLetterQueue: tp.dead.Name, DeadLetterVia: rmqtopology.DeadLetterVia(tp.variant.DeadLetterVia),
		ParkedQueue: tp.parked.Name, Park: topology.ParkPublish,
		Retry: topology.RetryPolicy{
			Strategy: topology.Strategy(tp.variant.Strategy), MaxRetries: tp.variant.MaxRetries,
			Delays: tp.variant.Delays, LastDelayRepeats: true,
		},
	}
	if len(tp.contract.HoldQueues) > 0 {
		spec.HoldDelays = tp.variant.Delays
	}
	m, err := spec.Manifest()
	testkit.Must(tp.t, err)
	tp.setManifest(m)
	tp.readsUntilRequeue = 100
	d := &rabbitMQDriver{vhost: v, tp: tp, admin: v.newAdmin(tp.t), objects: rmqtopology.ObjectsOf(m)}
	d.proxy = tcpproxy.New(tp.t, v.broker.Address(), d.relay)
	d.publisherProxy = tcpproxy.New(tp.t, v.broker.Address(), d.relay)
	for _, q := range d.objects.Queues {
		testkit.Must(tp.t, d.admin.CreateQueue(tp.t.Context(), v.name, q))
	}
	ch, err := v.conn.Channel()
	testkit.Must(tp.t, err)
	defer ch.Close()
	for _, e := range d.objects.Exchanges {
		testkit.Must(tp.t, ch.ExchangeDeclare(e.Name, e.Type, true, false, false, false, nil))
	}
	for _, q := range d.objects.Queues {
		d.bind(ch, q.Name)
	}
	return d
}

func (d *rabbitMQDriver) bind(ch *amqp091.Channel, queue string) {
	for _, b := range d.objects.Bindings {
		if b.Destination == queue {
			testkit.Must(d.tp.t, ch.QueueBind(queue, b.RoutingKey, b.Source, false, nil))
		}
	}
}

// relay forwards a connection. Under refuseUnconfirmed, it ends the connection in place of forwarding a marked body.
func (d *rabbitMQDriver) relay(client, server net.Conn) {
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	mark := []byte(" " + refusedMark + " ")
	var sent []byte // a body can span two reads
	for buffer := make([]byte, 4096); ; {
		n, err := client.Read(buffer)
		if d.dropsRefused.Load() {
			sent = append(sent, buffer[:n]...)
		}
		if err != nil || bytes.Contains(sent, mark) {
			return
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}

func (d *rabbitMQDriver) config() rabbitmq.Config {
	return rabbitmq.Config{
		Manifest: d.tp.manifest, Consumer: d.tp.config, Publisher: d.tp.publisherConfig,
		URL: d.proxy.Rewrite(d.broker.AMQPURL(d.name)),
	}
}

func (d *rabbitMQDriver) open(handler redeliver.Handler) (runner, error) {
	cfg := d.config()
	cfg.Handler = handler
	return rabbitmq.Open(d.tp.t.Context(), cfg)
}

func (d *rabbitMQDriver) openDead(handler redeliver.DeadHandler) (runner, error) {
	d.hasOpenedDead.Store(true)
	return rabbitmq.HandleDead(d.tp.t.Context(), d.config(), handler)
}

func (d *rabbitMQDriver) openPublisher() (redeliver.Publisher, error) {
	cfg := d.config()
	cfg.URL = d.publisherProxy.Rewrite(d.broker.AMQPURL(d.name))
	return rabbitmq.OpenPublisher(d.tp.t.Context(), cfg)
}

func (d *rabbitMQDriver) replay(o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	return rabbitmq.Replay(d.tp.t.Context(), d.config(), o)
}

func (d *rabbitMQDriver) purge(body string) (transfer.Report, error) {
	b, err := rmqtransport.NewBroker(rmqtransport.Config{URL: d.config().URL, VHost: d.name, Log: d.tp.config.Logger})
	testkit.Must(d.tp.t, err)
	q := rmqtransfer.Open(rmqtransfer.Config{Dial: b.Dial}, d.tp.contract, d.tp.dead)
	return discard(d.tp, q, body, func(m *amqp091.Delivery) string { return string(m.Body) })
}

func (d *rabbitMQDriver) deleteQueue(q topology.ManifestQueue) (planErr, applyErr error) {
	_, err := d.admin.SafeDelete(d.tp.t.Context(), rmqadmin.SafeDelete{VHost: d.name, Queues: []string{q.Name}})
	return err, err
}

// stored waits until dead letters are ready again, because a quorum queue requeues after the channel has closed. Until
// then it counts that channel as a consumer, so only an earlier count shows a consumer that may take the messages.
func (d *rabbitMQDriver) stored(q topology.ManifestQueue) []string {
	if q.Name != d.tp.dead.Name {
		return d.bodies(d.tp.t, q.Name)
	}

	ch, err := d.conn.Channel()
	testkit.Must(d.tp.t, err)
	defer ch.Close()
	inspect := func() amqp091.Queue {
		live, err := ch.QueueDeclarePassive(q.Name, true, false, false, false, nil)
		testkit.Must(d.tp.t, err)
		return live
	}

	mayBeConsumed := d.hasOpenedDead.Load() || inspect().Consumers > 0
	bodies := d.bodies(d.tp.t, q.Name)
	testkit.WaitFor(d.tp.t, func() (bool, string) {
		live := inspect()
		return live.Messages >= len(bodies) || mayBeConsumed && live.Consumers > 0, "the dead letters are not requeued"
	})
	return bodies
}

// refuse implements refuseAll with a queue that has no capacity, and so nacks every message.
func (d *rabbitMQDriver) refuse(q topology.ManifestQueue, how refusal) {
	if how == refuseUnconfirmed {
		d.dropsRefused.Store(true)
		return
	}
	ch, err := d.conn.Channel()
	testkit.Must(d.tp.t, err)
	defer ch.Close()
	_, err = ch.QueueDelete(q.Name, false, false, false)
	testkit.Must(d.tp.t, err)
	if how == refuseAll {
		arguments := amqp091.Table{"x-queue-type": "classic", "x-max-length": 0, "x-overflow": "reject-publish"}
		_, err = ch.QueueDeclare(q.Name, true, false, false, false, arguments)
		testkit.Must(d.tp.t, err)
		d.bind(ch, q.Name)
	}
}

func (d *rabbitMQDriver) disconnect() { d.proxy.Cut() }
