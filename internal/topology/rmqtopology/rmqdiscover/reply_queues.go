package rmqdiscover

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// SplitReplyQueues separates the manifests of server-named queues from the topics. Such a manifest stays a topic if no
// other has its dead-letter queue, which lists would otherwise omit.
func SplitReplyQueues(manifests []topology.Manifest) (topics, replyQueues []topology.Manifest) {
	isListed := map[string]bool{}
	for _, m := range manifests {
		if definitions.IsServerNamed(m.WorkQueue.Name) {
			continue
		}
		for _, name := range m.QueueNames() {
			isListed[name] = true
		}
	}

	for _, m := range manifests {
		isMissed := func(name string) bool { return name != m.WorkQueue.Name && !isListed[name] }
		if definitions.IsServerNamed(m.WorkQueue.Name) && !slices.ContainsFunc(m.QueueNames(), isMissed) {
			replyQueues = append(replyQueues, m)
		} else {
			topics = append(topics, m)
		}
	}
	return topics, replyQueues
}
