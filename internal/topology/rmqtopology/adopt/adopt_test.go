package adopt

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// randomVHost wires a few queues and exchanges at random, with names that mislead.
func randomVHost(r *rand.Rand) definitions.Snapshot {
	names := []string{"a", "a.dlq", "a.retry", "a_error", "a_skipped", "b", "b-dlq", "wait", "dead"}
	kinds := []string{"direct", "topic", "fanout", "headers"}
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	s := definitions.Snapshot{VHost: "/"}
	for _, kind := range kinds {
		s.Exchanges = append(s.Exchanges, definitions.Exchange{Name: kind, Type: kind, Durable: true})
	}
	for _, name := range names {
		q := definitions.Queue{Name: name, Type: rmqtopology.QueueTypes(topology.Custom)[r.IntN(2)], Durable: r.IntN(20) > 0, Arguments: topology.Arguments{}}
		if r.IntN(3) > 0 {
			q.Arguments[rmqtopology.ArgDeadLetterExchange] = pick(append([]string{"", "", "missing"}, kinds...))
			if r.IntN(2) == 0 {
				q.Arguments[rmqtopology.ArgDeadLetterKey] = pick(names)
			}
		}
		if r.IntN(2) == 0 {
			q.Arguments[rmqtopology.ArgMessageTTL] = []int64{0, 1000, 5000, 86400000}[r.IntN(4)]
		}
		s.Queues = append(s.Queues, q)
		for range r.IntN(3) {
			s.Bindings = append(s.Bindings, rmqtopology.Binding{
				Source: pick(kinds), Destination: name, DestinationType: rmqtopology.BindingToQueue, RoutingKey: pick(append([]string{"#", "a.*"}, names...)),
			})
		}
	}
	return s
}

// TestAnyVHost: every manageable queue gets a valid resource that has its arguments, and no topic relies on a broken route.
func TestAnyVHost(t *testing.T) {
	t.Parallel()
	r := testtier.Rand(t)
	for range testtier.Size(300, 5000) {
		s := randomVHost(r)
		v := New(s)
		for _, name := range v.Names {
			if err := check(v, name); err != nil {
				t.Fatalf("queue %q as %s: %v\n%+v", name, v.Role(name), err, s)
			}
		}
	}
}

func check(v *VHost, name string) error {
	build := v.Queue(v.Role(name), name).Build
	if v.Role(name) == topology.RoleWork {
		build = v.Topic(name).BuildWorkQueue
	}
	objects, err := build()
	if err != nil {
		return err
	}
	live := v.queues[name]
	if differences := rmqtopology.DiffQueue(objects.Queues[0], rmqtopology.LiveQueue{Type: live.Type, Durable: true, Arguments: live.Arguments}); topology.Breaking(differences) {
		return fmt.Errorf("it differs: %v", differences)
	}
	if v.Role(name) != topology.RoleWork {
		return nil
	}
	manifest, err := v.Topic(name).Manifest()
	if err == nil {
		manifest, err = brokers.All.Decode(manifest.Encode())
	}
	if err != nil {
		return err
	}
	for _, b := range v.routes.Breaks(manifest, v.settingsOf) {
		if b.Certain || b.Unpublishable {
			return fmt.Errorf("a route is broken: %+v", b)
		}
	}
	for _, hold := range manifest.HoldQueues {
		if role := v.Role(hold.Name); role != topology.RoleHold {
			return fmt.Errorf("hold queue %q is a %s", hold.Name, role.Text())
		}
	}
	return nil
}
