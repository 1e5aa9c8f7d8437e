package natsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/hedge"
)

// A server that is cut from its cluster keeps its clients and answers their pings. Only JetStream's answers show it.
const (
	// probeTimeout bounds a probe. It is also the time between two probes of [Share.Watch].
	probeTimeout = 4 * time.Second
	// maxFailedProbes is how many probes in a row must fail before a share gives up its server. They outlast an
	// election, during which no server answers.
	maxFailedProbes = 3
	// maxDials is how many servers a search tries.
	maxDials = 6
	// replicaSilence is how long a replica may miss its leader's heartbeats, which come every second.
	replicaSilence = 5 * time.Second
)

var errNotServing = errors.New("the NATS server may be cut from its cluster")

// Probe makes a request that a server answers only with the majority of its cluster.
type Probe func(context.Context, *Conn) error

// ProbeStream asks a stream's leader.
func ProbeStream(name string) Probe {
	return func(ctx context.Context, c *Conn) error {
		s, err := c.Stream(ctx, name)
		return cmp.Or(err, s.CheckLeader(), s.checkQuorum())
	}
}

// ProbeAccount asks the cluster's leader for an empty list.
func ProbeAccount(ctx context.Context, c *Conn) error {
	_, err := Call[struct{}](ctx, c, "STREAM.LIST", []byte(`{"subject":"_redeliver.probe"}`))
	return err
}

// checkQuorum fails if the leader has lost the majority of its replicas. It goes on leading for up to 20 seconds then.
func (s Stream) checkQuorum() error {
	if s.Cluster == nil {
		return nil
	}
	heard, all := 1, 1+len(s.Cluster.Replicas)
	for _, replica := range s.Cluster.Replicas {
		if replica.Active < replicaSilence {
			heard++
		}
	}
	if 2*heard <= all {
		return leaderlessError(fmt.Sprintf("the leader of stream %q reaches only %d of %d replicas", s.Name(), heard, all))
	}
	return nil
}

// HasPeers reports whether the server is one of a cluster, or may be a leaf node.
func (c *Conn) HasPeers() bool { return c.Domain != "" || c.ConnectedClusterName() != "" }

// CheckServing fails if a probe may succeed on another server. A missing stream or permission is no such failure.
func (c *Conn) CheckServing(ctx context.Context, probe Probe) error {
	if !c.HasPeers() {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout,
		fmt.Errorf("no answer within %s: %w", probeTimeout, nats.ErrTimeout))
	defer cancel()
	if err := probe(ctx, c); IsUnavailable(err) || errors.Is(err, nats.ErrNoResponders) {
		return fmt.Errorf("%w: %w", errNotServing, err)
	}
	return nil
}

// FindServer connects to a server that passes [Conn.CheckServing].
func FindServer(ctx context.Context, cfg Config, probe Probe) (*Conn, error) {
	var tried sync.Map
	return hedge.Attempts[*Conn]{
		Limit: maxDials,
		Try: func(ctx context.Context, _ int) (*Conn, error) {
			conn, err := dialUntried(ctx, cfg, &tried)
			if err != nil {
				return nil, err
			}
			if err := conn.CheckServing(ctx, probe); err != nil {
				conn.Close()
				return nil, err
			}
			return conn, nil
		},
		IsFinal: func(err error) bool { return !errors.Is(err, errNotServing) },
		Discard: (*Conn).Close,
	}.First(ctx)
}

// DialServing is [FindServer], but takes any server if none passes. The trouble is then not the server's, and the
// caller's own requests report it.
func DialServing(ctx context.Context, cfg Config, probe Probe) (*Conn, error) {
	conn, err := FindServer(ctx, cfg, probe)
	if errors.Is(err, errNotServing) {
		return Dial(ctx, cfg)
	}
	return conn, err
}

// Watch probes the server while the share makes no progress, and closes the share if that keeps failing. The
// connection's other shares decide for themselves, because the trouble may be one stream's. Watch calls onFailure for
// each failed probe, and returns when the share is closed.
func (s *Share) Watch(probe Probe, onFailure func()) {
	if !s.HasPeers() {
		return
	}
	ticker := time.NewTicker(probeTimeout)
	defer ticker.Stop()
	for failures := 0; ; {
		select {
		case <-s.closed:
			return
		case <-ticker.C:
		}
		var err error
		if !s.hasProgressed.Swap(false) {
			err = s.CheckServing(context.Background(), probe)
		}
		if err == nil || s.hasProgressed.Load() || s.IsClosed() {
			failures = 0
			continue
		}
		onFailure()
		if failures++; failures == maxFailedProbes {
			s.probeErr.Store(&err)
			s.Close()
		}
	}
}

// NoteProgress tells [Share.Watch] that the server has delivered or stored a message.
func (s *Share) NoteProgress() {
	if !s.hasProgressed.Load() {
		s.hasProgressed.Store(true)
	}
}

// LastError is why [Share.Watch] closed the share, or else the connection's last error.
func (s *Share) LastError() error {
	if err := s.probeErr.Load(); err != nil {
		return *err
	}
	return s.parent.LastError()
}
