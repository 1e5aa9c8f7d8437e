package rmqtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// The states of a node.
const (
	present int32 = iota
	partitioned
	// silent is the state of a node that is stopped, killed or frozen.
	silent
)

// Kill ends the node with SIGKILL, as a crash would. Its data stays for Restart. Like the other faults, it returns when
// the node's cluster has settled: see [Nodes.Settle].
func (b *Broker) Kill() error { return b.settleAfter(b.Sudden().Kill()) }

// Halt shuts the node down cleanly: clients are notified (320 CONNECTION_FORCED), and everything is on disk. Its data
// stays for Restart. It takes some seconds.
func (b *Broker) Halt() error { return b.settleAfter(b.Sudden().Stop()) }

// Partition cuts the node from its peers, but not from its clients. It needs [Options.Partitionable].
func (b *Broker) Partition() error { return b.settleAfter(b.Sudden().Partition()) }

// Restart halts the node if it runs, and starts it again on the same ports and data. The context bounds the start.
func (b *Broker) Restart(ctx context.Context) error {
	return b.settleAfter(b.change("restarting", present, func(n *node) error {
		if err := n.stop(); err != nil {
			return err
		}
		return n.boot(ctx)
	}))
}

// Sudden returns the node's faults, which do not wait for the other nodes. A frozen node's connections stay open, and
// the kernel accepts new ones. Before RabbitMQ 4.2, Thaw and Heal also restart the node.
func (b *Broker) Sudden() testkit.Node {
	leave := func(verb string, state int32, fault func(*node) error) func() error {
		return func() error { return b.change(verb, state, fault) }
	}
	return testkit.Node{
		Stop:      leave("halting", silent, (*node).stop),
		Kill:      leave("killing", silent, (*node).kill),
		Freeze:    leave("freezing", silent, func(n *node) error { return n.server.signal(syscall.SIGSTOP) }),
		Partition: leave("partitioning", partitioned, func(n *node) error { return n.ports.host.Partition() }),
		Restart:   func() error { return b.Restart(context.Background()) },
		Thaw:      func() error { return b.rejoin(func(n *node) error { return n.server.signal(syscall.SIGCONT) }) },
		Heal:      func() error { return b.rejoin(func(n *node) error { return n.ports.host.Heal() }) },
	}
}

// change brings the node into a state.
func (b *Broker) change(verb string, state int32, do func(*node) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := errNotOwned
	if b.node != nil {
		b.state.Store(state)
		err = do(b.node)
	}
	if err != nil {
		return fmt.Errorf("%s the RabbitMQ node: %w", verb, err)
	}
	return nil
}

// rejoin ends a fault. Mnesia stays split unless the node has paused in time, so an operator has to restart the node.
func (b *Broker) rejoin(endFault func(*node) error) error {
	if !usesMnesia(b.version) {
		return b.settleAfter(b.change("reconnecting", present, endFault))
	}
	return errors.Join(b.Sudden().Kill(), b.change("reconnecting", silent, endFault), b.Restart(context.Background()))
}

func usesMnesia(version string) bool {
	return inSeries(version, "3") || inSeries(version, "4.0") || inSeries(version, "4.1")
}

func (b *Broker) settleAfter(err error) error {
	if err != nil {
		return err
	}
	return b.cluster.Settle(context.Background())
}

// Settle waits until every node that answers shows which nodes are away. If the present nodes are a majority, they also
// lead every quorum queue whose members they can elect from.
func (c Nodes) Settle(ctx context.Context) error {
	var names []string
	for _, b := range c {
		if b.state.Load() == present {
			names = append(names, b.Name())
		}
	}
	hasMajority := 2*len(names) > len(c)
	for _, b := range c {
		var err error
		switch state := b.state.Load(); {
		case state == silent:
		case state == present && hasMajority:
			if err = b.awaitMembers(ctx, len(names)); err == nil {
				// While a node is cut off, RabbitMQ 3.10 lists queues in 17 s, which is longer than an attempt of Await.
				err = testkit.Await(ctx, func(context.Context) error { return b.checkLeaders(ctx, names) })
			}
		case usesMnesia(b.version): // a minority pauses, and answers nothing
		case state == present:
			err = b.awaitMembers(ctx, len(names))
		default:
			err = b.awaitMembers(ctx, 1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLeaders fails if the node shows an absent leader for a quorum queue that has a majority.
func (b *Broker) checkLeaders(ctx context.Context, presentNodes []string) error {
	status, body, err := b.request(ctx, http.MethodGet, "/api/queues?columns=name,leader,members", nil)
	var queues []struct {
		Name, Leader string
		Members      []string
	}
	if err != nil || status != http.StatusOK || json.Unmarshal(body, &queues) != nil {
		return errors.Join(fmt.Errorf("listing the queues of %s: status %d: %s", b.Name(), status, body), err)
	}
	isAway := func(name string) bool { return !slices.Contains(presentNodes, name) }
	for _, q := range queues {
		voters := slices.DeleteFunc(slices.Clone(q.Members), isAway)
		if 2*len(voters) > len(q.Members) && isAway(q.Leader) {
			return fmt.Errorf("%s shows that %q leads queue %q", b.Name(), q.Leader, q.Name)
		}
	}
	return nil
}
