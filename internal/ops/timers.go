package ops

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// mayBeTimer reports whether a message has only expired, in a discovered work queue without consumers. Teams use such a
// queue as a timer, and the message is then a job that has not failed.
func mayBeTimer(topic *topology.Manifest, msg *Message) bool {
	if topic.Discovery == nil || !topic.Discovery.HasNoConsumers || len(msg.Deaths) == 0 {
		return false
	}
	return msg.Reason == rmqtopology.DeathExpired && msg.Deaths[0].Queue == topic.WorkQueue.Name
}

// timerText describes messages for which [mayBeTimer] is true.
func timerText(topic *topology.Manifest, n int) string {
	return fmt.Sprintf("%s expired in queue %q, which has no consumers. That queue may be a timer, whose messages "+
		"become jobs and have not failed.", MessageCount(n), topic.WorkQueue.Name)
}
