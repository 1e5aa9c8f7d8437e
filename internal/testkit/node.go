package testkit

import (
	"context"
	"time"
)

// Node has the faults of one node of a cluster, for a test of the failover itself.
type Node struct {
	// These return when the node is away. The other nodes may not have noticed yet.
	Stop, Kill, Freeze, Partition func() error
	// These return when every node shows that the node is back.
	Restart, Thaw, Heal func() error
}

// Actions returns the functions that begin and end a fault: "stopped", "killed", "frozen" or "partitioned".
func (n Node) Actions(fault string) (begin, end func() error) {
	actions := map[string][2]func() error{
		"stopped": {n.Stop, n.Restart}, "killed": {n.Kill, n.Restart},
		"frozen": {n.Freeze, n.Thaw}, "partitioned": {n.Partition, n.Heal},
	}[fault]
	return actions[0], actions[1]
}

// Await polls a cluster until ready returns nil. Each call of ready gets ten seconds, because a node may not answer
// during a failover. After three minutes, Await returns the last error.
func Await(ctx context.Context, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for start := time.Now(); ; {
		attemptCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := ready(attemptCtx)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pauseAfter(time.Since(start))):
		}
	}
}
