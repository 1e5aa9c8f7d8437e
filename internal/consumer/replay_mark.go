package consumer

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// TakeReplayMark removes a replay's mark from a delivery, so that no handler forwards it.
func (d *Delivery) TakeReplayMark() (mark topology.ReplayMark, isMarked bool) {
	value, isMarked := d.Message.Headers[topology.HeaderReplayMark]
	if !isMarked {
		return mark, false
	}

	delete(d.Message.Headers, topology.HeaderReplayMark)
	return topology.ParseReplayMark(topology.HeaderText(value)), true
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
