package ops

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// instanceQueue is a work queue in one replica.
type instanceQueue struct {
	retrying.Queue
	instance string
}

// queuesOf returns what the replicas say about a topic's work queues.
func (s *survey) queuesOf(m topology.Manifest) (queues []instanceQueue) {
	for _, a := range s.answers {
		for _, q := range a.Queues {
			if isWorkQueue(m, q.VHost, q.Queue, q.Group) {
				queues = append(queues, instanceQueue{q, s.nameOf(a)})
			}
		}
	}
	return queues
}

// nameOf names a replica by its address. Behind a load balancer, it adds what tells the replicas apart.
func (s *survey) nameOf(a *answer) string {
	address := a.client.String()
	sharesAddress := func(other *answer) bool { return other != a && other.client.String() == address }
	if len(a.Queues) == 0 || !slices.ContainsFunc(s.answers, sharesAddress) {
		return address
	}
	return address + "/" + strings.TrimSuffix(a.Queues[0].Instance, "-")
}

// unanswered returns the addresses that have not answered in any round.
func (s *survey) unanswered() []string {
	return slices.DeleteFunc(slices.Clone(s.unknown.Unanswered), func(address string) bool {
		return slices.ContainsFunc(s.answers, func(a *answer) bool { return a.client.String() == address })
	})
}

func (s *survey) close() {
	for _, a := range s.answers {
		a.client.Close()
	}
}
