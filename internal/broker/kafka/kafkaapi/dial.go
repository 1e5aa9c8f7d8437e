package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// RequestTimeout bounds a request that does not wait for records.
const RequestTimeout = 15 * time.Second

// The client does not repeat a request to a chosen broker, so [firstMetadata] repeats one whose login is throttled.
const throttledTries, retryPause = 40, 250 * time.Millisecond

// Dial returns a client once a broker has answered it. extraOpts are applied after the options of the configuration.
// The context bounds only this call.
func Dial(ctx context.Context, cfg Config, extraOpts ...kgo.Opt) (*kgo.Client, error) {
	client, _, err := dial(ctx, cfg, extraOpts)
	return client, err
}

// dial also returns the addresses of the cluster's brokers, as the first bootstrap server to answer lists them.
func dial(ctx context.Context, cfg Config, extraOpts []kgo.Opt) (client *kgo.Client, members []string, err error) {
	if client, err = cfg.newClient(extraOpts); err != nil {
		return nil, nil, err
	}
	if members, err = cfg.probe(ctx, client); err != nil {
		client.Close()
		return nil, nil, fmt.Errorf("cannot connect to Kafka at %s: %w", cfg.Address(), err)
	}
	return client, members, nil
}

func (cfg Config) newClient(extraOpts []kgo.Opt) (*kgo.Client, error) {
	opts, err := cfg.Opts()
	if err != nil {
		return nil, err
	}
	client, err := NewClient(slices.Concat([]kgo.Opt{kgo.MaxVersions(MaxVersions())}, opts, extraOpts)...)
	if err != nil {
		return nil, fmt.Errorf("the options for Kafka are invalid: %w", err)
	}
	return client, nil
}

// optionsMu is held while franz-go reads options, because it writes to the codecs of a compression option. Our clients
// share their options.
var optionsMu sync.Mutex

// NewClient is [kgo.NewClient] for options that other goroutines may use.
func NewClient(opts ...kgo.Opt) (*kgo.Client, error) {
	optionsMu.Lock()
	defer optionsMu.Unlock()
	return kgo.NewClient(opts...)
}

// ValidateOpts is [kgo.ValidateOpts] for options that other goroutines may use.
func ValidateOpts(opts ...kgo.Opt) error {
	optionsMu.Lock()
	defer optionsMu.Unlock()
	return kgo.ValidateOpts(opts...)
}

// MaxVersions limits OffsetFetch to version 9, which identifies topics by name. Later versions return ids. The client
// looks the ids up in a cache that concurrent requests prune, and then reports a live topic as missing.
func MaxVersions() *kversion.Versions {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return versions
}

// probe asks the bootstrap servers for the cluster's brokers. If the brokers have other addresses, it asks a few of
// them too.
func (cfg Config) probe(ctx context.Context, client *kgo.Client) (members []string, err error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	cluster, err := firstMetadata(timeoutCtx, client.SeedBrokers())
	if err != nil {
		return nil, cfg.explain(err)
	}
	members = addressesOf(cluster)
	if slices.ContainsFunc(members, func(address string) bool { return slices.Contains(cfg.Seeds(), address) }) {
		return members, nil
	}
	var brokers []*kgo.Broker
	for _, b := range cluster.Brokers[:min(len(members), 3)] {
		brokers = append(brokers, client.Broker(int(b.NodeID)))
	}
	// Check that an advertised address is reachable. Ignore a timeout, because the client may have spent the time on a
	// bootstrap server that is down.
	if _, err := firstMetadata(timeoutCtx, brokers); err != nil && timeoutCtx.Err() == nil {
		return nil, fmt.Errorf("the cluster sends clients to %s: %w; check the brokers' advertised.listeners",
			strings.Join(members[:len(brokers)], ","), err)
	}
	return members, ctx.Err()
}

// firstMetadata asks all brokers for metadata at once, so that a silent broker delays nothing, and returns the first
// response. If no broker answers, it prefers the error of a broker that accepted the connection.
func firstMetadata(ctx context.Context, brokers []*kgo.Broker) (*kmsg.MetadataResponse, error) {
	answers, failures := make(chan *kmsg.MetadataResponse, len(brokers)), make(chan error, len(brokers))
	for _, broker := range brokers {
		go func() {
			// Let the request outlive ctx, because canceling it would break a connection that the client uses.
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
			answer, err := request.RequestWith(context.WithoutCancel(ctx), broker)
			for try := 0; try < throttledTries && errors.Is(err, errThrottled) && sleep.For(ctx, retryPause) == nil; try++ {
				answer, err = request.RequestWith(context.WithoutCancel(ctx), broker)
			}
			if err != nil {
				failures <- err
			} else {
				answers <- answer
			}
		}()
	}
	var failure error
	var all []error
	for range brokers {
		select {
		case answer := <-answers:
			return answer, nil
		case err := <-failures:
			if all = append(all, err); failure == nil || connerr.IsDial(failure) {
				failure = err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, connerr.OfCluster(failure, all)
}
