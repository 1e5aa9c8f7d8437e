package natstest

import (
	"context"
	"os"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// Kill ends a node like a crash. Like the other faults, it returns when the cluster has settled: see [Server.Settle].
func (s *Server) Kill(node int) error { return s.settleAfter(s.Sudden(node).Kill()) }

// Stop shuts a node down cleanly.
func (s *Server) Stop(node int) error { return s.settleAfter(s.Sudden(node).Stop()) }

// Freeze suspends a node. Its connections stay open, and the kernel accepts new ones.
func (s *Server) Freeze(node int) error { return s.settleAfter(s.Sudden(node).Freeze()) }

// Partition cuts a node from its peers, but not from its clients. It needs [Options.Partitionable].
func (s *Server) Partition(node int) error { return s.settleAfter(s.Sudden(node).Partition()) }

// Restart starts a node that was stopped or killed, with its data and ports. The other nodes must be running.
func (s *Server) Restart(ctx context.Context, node int) error {
	err := s.launch(ctx, node)
	if err == nil {
		err = s.awaitJetStream(ctx, node)
	}
	return s.rejoin(node, err)
}

// Sudden returns a node's faults, which do not wait for the other nodes.
func (s *Server) Sudden(node int) testkit.Node {
	leave := func(fault func() error) func() error {
		return func() error {
			s.isAway[node].Store(true)
			return fault()
		}
	}
	return testkit.Node{
		Stop: leave(func() error {
			defer s.node(node).Stop(os.Interrupt)
			return s.awaitSavedDeliveries(context.Background())
		}),
		Kill:      leave(func() error { s.node(node).Stop(os.Kill); return nil }),
		Freeze:    leave(func() error { return s.node(node).Signal(syscall.SIGSTOP) }),
		Partition: leave(s.opts.hosts[node].Partition),
		Restart:   func() error { return s.Restart(context.Background(), node) },
		Thaw:      func() error { return s.rejoin(node, s.node(node).Signal(syscall.SIGCONT)) },
		Heal:      func() error { return s.rejoin(node, s.opts.hosts[node].Heal()) },
	}
}

func (s *Server) rejoin(node int, err error) error {
	s.isAway[node].Store(err != nil)
	return s.settleAfter(err)
}

func (s *Server) settleAfter(err error) error {
	if err != nil {
		return err
	}
	return s.Settle(context.Background())
}
