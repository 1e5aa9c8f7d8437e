package kafkatransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

// oversizeOptions are tried in turn for a record that is too large. A topic's limit applies after compression, and the
// original may have been compressed better than the client does by default.
var oversizeOptions = [...][]kgo.Opt{
	nil,
	{kafkaapi.BestGzip()},
	{kafkaapi.BestZstd()},
}

// producer writes to one Kafka topic. A write is confirmed once all in-sync replicas have it.
type producer struct {
	cfg Config
	// defaults are options that the application's options override.
	defaults []kgo.Opt
	// singleMu is held while one of singleClients writes, so that its batch has only one record.
	singleMu sync.Mutex
	isPlain  atomic.Bool

	mu sync.Mutex
	// The clients are nil until they are needed. plainClient replaces batchClient once the broker has refused
	// compression. singleClients has a client for each of oversizeOptions.
	batchClient, plainClient *kgo.Client
	singleClients            [len(oversizeOptions)]*kgo.Client
	closed                   bool
	// seeds replace the configured seeds when a client starts. They were in the cluster's majority at the last check.
	seeds []string
}

// checkWritable checks that Kafka topics exist, and that the user may write to them. A hold topic that was removed is
// not an error. It returns the seeds for producers.
func (cfg Config) checkWritable(ctx context.Context, topics ...string) (seeds []string, err error) {
	client, err := kafkaapi.DialMajority(ctx, cfg.Connection)
	if err != nil {
		return nil, cfg.BindError(cfg.Manifest.WorkQueue.Kafka.Topic, err)
	}
	defer client.Close()
	for _, topic := range topics {
		id, err := requireTopic(ctx, client, topic, kmsg.ACLOperationWrite)
		if err != nil && !cfg.isRemovedHold(topic, id, err) {
			return nil, cfg.BindError(topic, err)
		}
	}
	return kafkaapi.SeedsOf(client), nil
}

// client returns *slot, and creates that client if it is nil.
func (p *producer) client(slot **kgo.Client, more ...kgo.Opt) (*kgo.Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, kgo.ErrClientClosed
	}
	if *slot != nil {
		return *slot, nil
	}
	defaults := []kgo.Opt{kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(kafkaapi.RequestTimeout)}
	opts, err := p.cfg.withDefaults(append(defaults, p.defaults...)...).Opts()
	if err != nil {
		return nil, err
	}
	opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()), kgo.AllowIdempotentProduceCancellation())
	if len(p.seeds) > 0 {
		opts = append(opts, kgo.SeedBrokers(p.seeds...))
	}
	if slot == &p.plainClient {
		opts = append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	if *slot, err = kafkaapi.NewClient(append(opts, more...)...); err != nil {
		return nil, fmt.Errorf("the options for Kafka are invalid: %w", err)
	}
	go kafkaapi.FollowMajority(*slot, p.cfg.Connection, func(error) {}) // a failed write reports itself
	return *slot, nil
}

// produce writes a record and does not block. It calls done on another goroutine. After a success, done runs in the
// client's callback and must not block.
func (p *producer) produce(r *kgo.Record, done func(error)) {
	slot := &p.batchClient
	if p.isPlain.Load() {
		slot = &p.plainClient
	}
	client, err := p.client(slot)
	if err != nil {
		go done(err)
		return
	}
	client.TryProduce(context.Background(), r, func(_ *kgo.Record, err error) {
		if err == nil {
			done(nil)
			return
		}
		go func() {
			switch {
			case kafkaapi.RefusesCompression(err) && slot == &p.batchClient:
				p.isPlain.Store(true)
				p.produce(r, done)
			case kafkaapi.IsTooLarge(err), errors.Is(err, kerr.InvalidRecord):
				done(p.produceAlone(r))
			default:
				done(p.discardIfMissing(slot, client, err))
			}
		}()
	})
}

// produceAlone writes a record in a batch of its own, because Kafka refuses a whole batch that is too large or has an
// invalid record.
func (p *producer) produceAlone(r *kgo.Record) (err error) {
	p.singleMu.Lock()
	defer p.singleMu.Unlock()
	for i, options := range oversizeOptions {
		var client *kgo.Client
		options = append(slices.Clone(options), kgo.ProducerBatchMaxBytes(kafkaapi.MaxRecordBytes))
		if client, err = p.client(&p.singleClients[i], options...); err != nil {
			return err
		}
		recordCopy := &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
		err = p.discardIfMissing(&p.singleClients[i], client, client.ProduceSync(context.Background(), recordCopy).FirstErr())
		if kafkaapi.RefusesCompression(err) {
			return kerr.MessageTooLarge // it does not fit without
		} else if !kafkaapi.IsTooLarge(err) {
			break
		}
	}
	return err
}

// discardIfMissing discards a client whose topic is missing, because it would not write to a recreated topic. It
// returns err.
func (p *producer) discardIfMissing(slot **kgo.Client, client *kgo.Client, err error) error {
	if !kafkaapi.IsMissing(err) {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if *slot == client {
		*slot = nil
		go client.Close()
	}
	return err
}

// close fails the writes that are not confirmed.
func (p *producer) close() {
	p.mu.Lock()
	clients := append([]*kgo.Client{p.batchClient, p.plainClient}, p.singleClients[:]...)
	p.batchClient, p.plainClient, p.closed = nil, nil, true
	clear(p.singleClients[:])
	p.mu.Unlock()
	for _, client := range clients {
		if client != nil {
			client.Close()
		}
	}
}
