package consumer

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// checkKeyLimit refuses a Config.KeyLimit on a sequenced topic.
func checkKeyLimit(topic string, p Policy, l redeliver.KeyLimit) error {
	if l.Key == nil || !p.Sequenced {
		return nil
	}
	return fmt.Errorf("topic %q is sequenced, so it already runs one call for each ordering key; remove Config.KeyLimit",
		topic)
}

// limitKeyOf returns a task's key under Config.KeyLimit. If that is not known, the task is not limited.
func (c *Consumer) limitKeyOf(t *task) string {
	key, err := callKey(c.cfg.KeyLimit.Key, &t.Message)
	if err != nil && c.keyErrorLog.isDue(c.clock.Now()) {
		c.log.Error("a message runs without the limit of its key; correct Config.KeyLimit.Key",
			messageAttrs(t, "error", err)...)
	}
	return key
}

// noteKeyStall logs if the messages of one key keep those of the others from the consumer.
func (c *Consumer) noteKeyStall() {
	text, isFull := c.scheduler.describeKeyStall()
	if isFull {
		c.counters.heldFull.Add(1)
	}
	if text == "" || !c.keyStallLog.isDue(c.clock.Now()) {
		return
	}

	key, waiting := c.scheduler.longestKeyQueue()
	c.log.Warn(text, "key", keptText(key), "waiting", waiting, "workers_per_key", c.cfg.KeyLimit.Workers)
}

// logPace lets a line be logged once a minute.
type logPace struct {
	nextAt atomic.Int64
}

func (p *logPace) isDue(now time.Time) bool {
	nextAt := p.nextAt.Load()
	return now.UnixNano() >= nextAt && p.nextAt.CompareAndSwap(nextAt, now.Add(time.Minute).UnixNano())
}
