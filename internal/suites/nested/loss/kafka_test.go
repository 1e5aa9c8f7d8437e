package loss_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkatransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

var kafkaBroker = broker{
	name:     kafkatopology.Name,
	variants: []variant{inPlace, republish},
	refusals: []refusal{refuseAll},
	start:    func(*testing.T) func(*topic) driver { return newKafka },
}

type kafkaDriver struct {
	tp        *topic
	cluster   *kfake.Cluster
	addresses []string
	client    *kgo.Client
	proxy     *tcpproxy.Proxy
	refuses   atomic.Bool
}

// newKafka gives each Kafka topic one partition, so that one commit covers all of its messages.
func newKafka(tp *topic) driver {
	cluster := kfake.MustCluster(kfake.NumBrokers(1))
	tp.t.Cleanup(cluster.Close)
	d := &kafkaDriver{tp: tp, cluster: cluster, addresses: cluster.ListenAddrs()}
	d.proxy, d.client = tcpproxy.New(tp.t, d.addresses[0], nil), d.newClient()
	tp.t.Cleanup(d.client.Close)
	names := []string{tp.work.Kafka.ReplayTopic}
	for _, q := range append(tp.withHoldQueues(), tp.dead, tp.parked) {
		names = append(names, q.Kafka.Topic)
	}
	created, err := kadm.NewClient(d.client).CreateTopics(tp.t.Context(), 1, 1, nil, names...)
	testkit.Must(tp.t, errors.Join(err, created.Error()))
	cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		produce := request.(*kmsg.ProduceRequest)
		if produce.Acks != -1 {
			tp.t.Errorf("a write has acks=%d, so it does not wait for all replicas", produce.Acks)
		}
		return refuseRecords(produce), nil, d.refuses.Load()
	})
	return d
}

func refuseRecords(request *kmsg.ProduceRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.ProduceResponse)
	for _, t := range request.Topics {
		response.Topics = append(response.Topics, kmsg.ProduceResponseTopic{
			Topic: t.Topic, TopicID: t.TopicID,
			Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.PolicyViolation.Code}},
		})
	}
	return response
}

func (d *kafkaDriver) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.addresses...))...)
	testkit.Must(d.tp.t, err)
	return client
}

func (d *kafkaDriver) config() kafka.Config {
	dialProxy := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, d.proxy.Address())
	}
	return kafka.Config{
		Manifest: d.tp.manifest, Consumer: d.tp.config, Publisher: d.tp.publisherConfig,
		Brokers: d.addresses, Options: []kgo.Opt{kgo.Dialer(dialProxy)},
	}
}

func (d *kafkaDriver) environment() map[string]string {
	return map[string]string{"REDELIVER_KAFKA_BROKERS": d.addresses[0]}
}

func (d *kafkaDriver) open(handler redeliver.Handler) (runner, error) {
	cfg := d.config()
	cfg.Handler = handler
	return kafka.Open(d.tp.t.Context(), cfg)
}

func (d *kafkaDriver) openDead(handler redeliver.DeadHandler) (runner, error) {
	return kafka.HandleDead(d.tp.t.Context(), d.config(), handler)
}

func (d *kafkaDriver) openPublisher() (redeliver.Publisher, error) {
	return kafka.OpenPublisher(d.tp.t.Context(), d.config())
}

func (d *kafkaDriver) replay(o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	return kafka.Replay(d.tp.t.Context(), d.config(), o)
}

func (d *kafkaDriver) purge(body string) (transfer.Report, error) {
	q := kafkatransfer.Open(d.client, d.tp.contract, d.tp.dead)
	return discard(d.tp, q, body, func(r *kgo.Record) string { return string(r.Value) })
}

func (d *kafkaDriver) deleteQueue(q topology.ManifestQueue) (planErr, applyErr error) {
	change := kafkaadmin.Change{FailureQueue: q.Name != d.tp.work.Name, From: kafkaadmin.Queues{
		Topics:  []topology.KafkaQueue{*q.Kafka},
		Sources: []kafkaadmin.Source{{Topic: q.Kafka.Topic, Group: q.Kafka.Group}},
	}}
	change.From.Topics[0].Existing = false
	report, err := kafkaadmin.Check(d.tp.t.Context(), d.client, change)
	testkit.Must(d.tp.t, err)
	if err = objection(report.Consequences); err == nil {
		_, err = kafkaadmin.Write(d.tp.t.Context(), d.client, change, report)
	}
	return err, err
}

func (d *kafkaDriver) stored(q topology.ManifestQueue) []string {
	bodies := d.unsettled(*q.Kafka)
	if q.Kafka.ReplayTopic != "" {
		bodies = append(bodies, d.unsettled(topology.KafkaQueue{Topic: q.Kafka.ReplayTopic, Group: q.Kafka.Group})...)
	}
	return bodies
}

// unsettled returns the records that the group's commit, with its metadata, leaves for the next consumer.
func (d *kafkaDriver) unsettled(q topology.KafkaQueue) (bodies []string) {
	partitions, err := cursor.Read(d.tp.t.Context(), d.client, q)
	testkit.Must(d.tp.t, err)
	p := partitions[0]
	if p.Start == p.End {
		return nil
	}
	reader := d.newClient(kgo.ConsumeTopics(q.Topic))
	defer reader.Close()
	for next := p.Start; next < p.End; {
		fetches := reader.PollFetches(d.tp.t.Context())
		testkit.Must(d.tp.t, fetches.Err())
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; !p.Settled(r.Offset) {
				bodies = append(bodies, string(r.Value))
			}
		}
	}
	return bodies
}

// refuse refuses the records for every Kafka topic.
func (d *kafkaDriver) refuse(topology.ManifestQueue, refusal) { d.refuses.Store(true) }

func (d *kafkaDriver) disconnect() { d.proxy.Cut() }

// A consumer commits before it has fetched all records that its predecessor left unsettled.
func TestKafkaCommitKeepsUnfetchedRetries(t *testing.T) {
	t.Parallel()
	v := inPlace
	v.Broker = kafkatopology.Name
	tp := newTopic(t, v, newKafka)
	d, work := tp.driver.(*kafkaDriver), tp.work.Kafka
	tp.publish("ack 1", "ack 2", "retry 1", "ack 3")
	state := progress.State{Mark: 4, Unsettled: []progress.Run{{From: 0, To: 1}, {From: 2, To: 3}}}
	metadata, _ := state.Encode(progress.MaxMetadata)
	var commit kadm.Offsets
	commit.Add(kadm.Offset{Topic: work.Topic, LeaderEpoch: -1, Metadata: metadata})
	testkit.Must(t, kadm.NewClient(d.client).CommitAllOffsets(t.Context(), work.Group, commit))

	// Until the consumer has stopped, a fetch gets only the first record.
	var hasStopped atomic.Bool
	d.cluster.ControlKey(kmsg.Fetch.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		d.cluster.KeepControl()
		for _, topic := range request.(*kmsg.FetchRequest).Topics {
			if p := &topic.Partitions[0]; !hasStopped.Load() {
				p.PartitionMaxBytes = 1
				if p.FetchOffset > 0 {
					return nil, net.ErrClosed, true
				}
			}
		}
		return nil, nil, false
	})
	c := tp.consume()
	c.await(1, acked)
	c.stop()
	hasStopped.Store(true)
	tp.expect(tp.work, "retry 1")
}
