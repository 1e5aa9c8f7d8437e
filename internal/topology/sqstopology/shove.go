package sqstopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// shoveReceives is the maxReceiveCount with which shove, a third-party messaging library, declares every work queue.
const shoveReceives = 10

// MayUseShove reports whether a topic's messages may carry shove's retry count. The redeliver and shove conventions
// give queues the same names. A topic that was discovered from live queues is therefore assumed to use shove if its
// maxReceiveCount is shoveReceives.
func MayUseShove(m topology.Manifest) bool {
	return m.Convention == topology.Shove || m.Discovery != nil && MaxReceiveCount(m) == shoveReceives
}
