package sqstopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// shoveReceives is the maxReceiveCount with which shove declares every work queue.
const shoveReceives = 10

// MayUseShove reports whether a topic's messages may carry shove's retry count. A discovered topic has the same names
// under both conventions, so its redrive policy decides.
func MayUseShove(m topology.Manifest) bool {
	return m.Convention == topology.Shove || m.Discovery != nil && MaxReceiveCount(m) == shoveReceives
}
