package migration

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// diskBytesPerMessage is what a stored copy takes besides its body.
	diskBytesPerMessage = 512
	// writeAheadLogBytes is the default size at which a node discards the log that all its quorum queues write to.
	writeAheadLogBytes = 512 << 20
	// largeBacklog is the number of messages from which a check waits for the statistics to show their size.
	largeBacklog = 100
)

// checkDisk refuses a backlog whose copy would raise a node's disk alarm. That alarm blocks the rollback too. The check
// passes if the broker does not show the figures.
func (m *run) checkDisk(ctx context.Context) error {
	for !m.Discard {
		live, need := m.diskDemand(ctx)
		if need == 0 {
			return nil
		}
		disks, _ := m.Client.Disks(ctx)
		i := slices.IndexFunc(disks, func(d rmqadmin.Disk) bool {
			getsCopy := d.Node == live.Node || m.Queue.Type == rmqtopology.Quorum // any node may get a new replica
			return getsCopy && d.Free-d.Limit < need
		})
		switch {
		case i < 0:
			return nil
		case disks[i].Free >= disks[i].Limit:
			return refusef("moving the backlog of queue %q needs about %d MiB of disk space, and node %s has %d MiB before "+
				"its disk alarm blocks every publisher: free disk space, or let consumers drain the queue",
				live.Name, need>>20+1, disks[i].Node, (disks[i].Free-disks[i].Limit)>>20)
		case !m.hasLock: // a plan cannot know how much space the end of the alarm brings
			return nil
		}
		m.reportProgress(Progress{Waiting: "node " + disks[i].Node + " has a disk alarm"})
		if err := sleep.For(ctx, movePause); err != nil {
			return refusef("node %s has a disk alarm: %w", disks[i].Node, err)
		}
	}
	return nil
}

// diskDemand returns the old queue, and the disk space that moving its backlog takes on each of its nodes, or 0.
func (m *run) diskDemand(ctx context.Context) (live rmqadmin.LiveQueue, need int64) {
	ready, err := m.Client.ReadyCount(ctx, m.VHost, m.oldName())
	if m.broker == nil || err != nil || ready == 0 {
		return live, 0
	}
	if live, err = m.Client.Queue(ctx, m.VHost, m.oldName()); err != nil {
		return live, 0
	}
	if live.Messages != nil && *live.Messages > 0 {
		need = live.Bytes / *live.Messages * ready
	} else if ready >= largeBacklog {
		need, _ = m.Client.ReadyBytes(ctx, m.VHost, live.Name)
	}
	need += ready * diskBytesPerMessage
	if m.From == "" && m.Queue.Type == rmqtopology.Quorum {
		need += min(need, writeAheadLogBytes) // the log still has the first copy while the messages move back
	}
	return live, need
}
