package consumer

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Shards consume the work queue of a topic, or all queues (shards) over which a sequenced topic spreads its ordering
// keys. Each queue has its own engine (a [Consumer]), and the engines shut down together.
type Shards struct {
	topic   string
	engines []*Consumer
	runner  redeliver.Runner
}

var _ redeliver.Runner = (*Shards)(nil)

// Open creates and binds an engine for each queue. After an error it closes them all.
func Open(ctx context.Context, o Options, queues ...topology.ManifestQueue) (*Shards, error) {
	s := &Shards{topic: o.Manifest.Topic}
	runners := make([]redeliver.Runner, 0, len(queues))
	for _, queue := range queues {
		o.Queue = queue
		engine, err := New(o)
		if err == nil {
			err = engine.Bind(ctx)
		}
		if err != nil {
			for _, boundEngine := range s.engines {
				_ = boundEngine.Close() // it has handled nothing
			}
			return nil, err
		}
		s.engines = append(s.engines, engine)
		runners = append(runners, engine)
	}
	s.runner = runners[0]
	if len(runners) > 1 {
		s.runner = redeliver.NewGroup(runners...)
	}
	return s, nil
}

// Run runs all engines until ctx is done, Close is called or one of them gives
// up.
func (s *Shards) Run(ctx context.Context) error { return s.runner.Run(ctx) }

// Close shuts all engines down and returns what Run returns.
func (s *Shards) Close() error { return s.runner.Close() }

// Stats are the counters of all engines together.
func (s *Shards) Stats() redeliver.Stats {
	var sum redeliver.Stats
	for _, engine := range s.engines {
		sum = sum.Add(engine.Stats())
	}
	return sum
}

// Health combines the health of all engines.
func (s *Shards) Health() redeliver.Health {
	if len(s.engines) == 1 {
		return s.engines[0].Health()
	}
	parts := make([]redeliver.Health, len(s.engines))
	for i, engine := range s.engines {
		parts[i] = engine.Health()
	}
	h := redeliver.JoinHealth(s.topic, parts...)
	h.Policy, h.Paused = parts[0].Policy, parts[0].Paused
	return h
}

// Pause hands no more messages to the handler until Resume.
func (s *Shards) Pause() {
	for _, engine := range s.engines {
		engine.Pause()
	}
}

// Resume ends a pause.
func (s *Shards) Resume() {
	for _, engine := range s.engines {
		engine.Resume()
	}
}

// ResetSequence unblocks a key whose message failed permanently under redeliver.FailAll. It returns false if the key
// had not failed.
func (s *Shards) ResetSequence(key string) bool {
	wasReset := false
	for _, engine := range s.engines {
		wasReset = engine.ResetSequence(key) || wasReset
	}
	return wasReset
}
