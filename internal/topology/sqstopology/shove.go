package sqstopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// shoveReceives is the maxReceiveCount with which shove declares every work queue.
const shoveReceives = 10

// MayUseShove reports whether a topic's messages may carry shove's retry count. A discovered topic has the same names
// under the redeliver and shove conventions, so it is taken for shove's if its maxReceiveCount is shoveReceives.
func MayUseShove(m topology.Manifest) bool {
	return m.Convention == topology.Shove || m.Discovery != nil && MaxReceiveCount(m) == shoveReceives
}
