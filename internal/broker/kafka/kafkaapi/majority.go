package kafkaapi

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// witnessWait is how long [DialMajority] waits for the brokers' views of their cluster.
const witnessWait = 5 * time.Second

// DialMajority is [Dial] for a client that must not read stale topics and offsets. A broker that is cut from its
// cluster keeps answering from its last metadata, as the leader of its old partitions. The other brokers no longer list
// it, so the client starts from the brokers that two witnesses list.
func DialMajority(ctx context.Context, cfg Config, extraOpts ...kgo.Opt) (*kgo.Client, error) {
	client, members, err := dial(ctx, cfg, extraOpts)
	if err != nil || len(members) < 2 {
		return client, err
	}
	clientOf := func(seeds []string) (*kgo.Client, error) {
		return cfg.newClient(append(slices.Clone(extraOpts), kgo.SeedBrokers(seeds...)))
	}
	witnesses, err := clientOf(members[:min(len(members), 3)])
	if err != nil {
		client.Close()
		return nil, err
	}
	defer witnesses.Close()
	for _, view := range readViews(ctx, witnesses.SeedBrokers(), 2) {
		members = slices.DeleteFunc(members, func(address string) bool { return !slices.Contains(view, address) })
	}
	isOutside := func(seed string) bool { return !slices.Contains(members, seed) }
	if len(members) == 0 || !slices.ContainsFunc(cfg.Seeds(), isOutside) {
		return client, nil
	}
	client.Close()
	return clientOf(members)
}

// readViews asks the brokers for the members of their cluster, and returns up to count of the first answers.
func readViews(ctx context.Context, brokers []*kgo.Broker, count int) (views [][]string) {
	ctx, cancel := context.WithTimeout(ctx, witnessWait)
	defer cancel()
	answers := make(chan []string, len(brokers))
	for _, broker := range brokers {
		go func() {
			cluster, _ := firstMetadata(ctx, []*kgo.Broker{broker}) // A broker that fails has no view.
			answers <- addressesOf(cluster)
		}()
	}
	for i := 0; i < len(brokers) && len(views) < count; i++ {
		if view := <-answers; len(view) > 0 {
			views = append(views, view)
		}
	}
	return views
}

func addressesOf(cluster *kmsg.MetadataResponse) (addresses []string) {
	if cluster == nil {
		return nil
	}
	for _, b := range cluster.Brokers {
		addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return addresses
}
