package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// Kill ends a node like a crash. Like the other faults, it returns when the cluster has settled: see [Cluster.Settle].
func (c *Cluster) Kill(id int32) error { return c.settleAfter(c.Sudden(id).Kill()) }

// Stop shuts a node down cleanly.
func (c *Cluster) Stop(id int32) error { return c.settleAfter(c.Sudden(id).Stop()) }

// Freeze suspends a node. Its connections stay open, and the kernel accepts new ones.
func (c *Cluster) Freeze(id int32) error { return c.settleAfter(c.Sudden(id).Freeze()) }

// Partition cuts a node from its peers, but not from its clients. It needs [Options.Partitionable].
func (c *Cluster) Partition(id int32) error { return c.settleAfter(c.Sudden(id).Partition()) }

// Restart starts a node that was stopped or killed, with its data and ports.
func (c *Cluster) Restart(ctx context.Context, id int32) error {
	return c.rejoin(id, c.node(id).start(ctx))
}

// Sudden returns a node's faults, which do not wait for the other nodes.
func (c *Cluster) Sudden(id int32) testkit.Node {
	n := c.node(id)
	leave := func(fault func() error) func() error {
		return func() error {
			n.isAway.Store(true)
			return fault()
		}
	}
	return testkit.Node{
		Stop:      leave(func() error { n.stop(os.Interrupt); return nil }),
		Kill:      leave(func() error { n.stop(os.Kill); return nil }),
		Freeze:    leave(func() error { return n.currentProcess().Signal(syscall.SIGSTOP) }),
		Partition: leave(n.host.Partition),
		Restart:   func() error { return c.Restart(context.Background(), id) },
		Thaw:      func() error { return c.rejoin(id, n.currentProcess().Signal(syscall.SIGCONT)) },
		Heal:      func() error { return c.rejoin(id, n.host.Heal()) },
	}
}

func (c *Cluster) rejoin(id int32, err error) error {
	c.node(id).isAway.Store(err != nil)
	return c.settleAfter(err)
}

func (c *Cluster) settleAfter(err error) error {
	if err != nil {
		return err
	}
	return c.Settle(context.Background())
}

// present returns the ids and the plaintext addresses of the nodes that are not away.
func (c *Cluster) present() (ids []int32, addresses []string) {
	for i, address := range c.addresses[Plaintext] {
		if len(c.nodes) == 0 || !c.nodes[i].isAway.Load() {
			ids, addresses = append(ids, int32(i+1)), append(addresses, address)
		}
	}
	return ids, addresses
}

// Settle waits until each present node lists exactly the present nodes, as brokers and as replicas in sync. If no node
// is away, each partition gets its preferred leader back. Without a majority, Kafka records nothing, so Settle returns
// at once.
func (c *Cluster) Settle(ctx context.Context) error {
	ids, addresses := c.present()
	if 2*len(ids) <= c.Nodes() {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		return err
	}
	defer client.Close()
	return testkit.Await(ctx, func(ctx context.Context) error {
		for i, broker := range client.SeedBrokers() {
			if err := c.checkView(ctx, broker, ids); err != nil {
				return fmt.Errorf("node %d has not settled: %w", ids[i], err)
			}
		}
		return nil
	})
}

func (c *Cluster) checkView(ctx context.Context, broker *kgo.Broker, present []int32) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	isAway := func(id int32) bool { return !slices.Contains(present, id) }
	if len(metadata.Brokers) != len(present) ||
		slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool { return isAway(b.NodeID) }) {
		return fmt.Errorf("it lists the brokers %+v", metadata.Brokers)
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			want := slices.DeleteFunc(slices.Clone(p.Replicas), isAway)
			switch {
			case len(want) == 0:
			case p.ErrorCode != 0, len(p.ISR) != len(want), slices.ContainsFunc(p.ISR, isAway):
				return errors.Join(fmt.Errorf("topic %s has the partition %+v", *topic.Topic, p), kerr.ErrorForCode(p.ErrorCode))
			case len(present) == c.Nodes() && p.Leader != p.Replicas[0]:
				_, err := kmsg.NewPtrElectLeadersRequest().RequestWith(ctx, broker)
				return errors.Join(fmt.Errorf("topic %s lacks its preferred leader: %+v", *topic.Topic, p), err)
			}
		}
	}
	return nil
}
