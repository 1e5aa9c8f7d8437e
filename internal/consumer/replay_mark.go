package consumer

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// TakeReplayMark removes a replay's mark from a delivery, so that no handler forwards it, and sets IsForOthers.
// seal computes the message's seal.
func (d *Delivery) TakeReplayMark(work topology.ManifestQueue, seal func() string) {
	if mark, isMarked := d.Message.Headers[topology.HeaderReplayMark]; isMarked {
		delete(d.Message.Headers, topology.HeaderReplayMark)
		d.IsForOthers = topology.IsReplayForOthers(work, topology.HeaderText(mark), seal())
	}
}

// skip acks a message that was replayed for another group.
func (c *Consumer) skip(t *task) {
	if err := t.session.settle(t, VerbAck, 0); err != nil {
		c.drop(t, err)
		return
	}

	c.counters.skipped.Add(1)
	c.log.Debug("message skipped: it was replayed for another group", messageAttrs(t)...)
}
