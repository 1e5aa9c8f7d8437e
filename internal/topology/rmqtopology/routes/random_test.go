package routes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func names(prefix string, n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprint(prefix, i)
	}
	return out
}

// randomKey has few words, so that keys and patterns meet.
func randomKey(r *rand.Rand, words ...string) string {
	key := make([]string, r.IntN(4))
	for i := range key {
		key[i] = pick(r, words...)
	}
	return strings.Join(key, ".")
}

// randomPattern has two "#" at most, which is what RabbitMQ 4.3 takes.
func randomPattern(r *rand.Rand) string {
	for {
		if key := randomKey(r, "a", "b", "*", "#", ""); strings.Count(key, anyWords) <= 2 {
			return key
		}
	}
}

func randomHeaders(r *rand.Rand) topology.Arguments {
	headers := topology.Arguments{}
	for range r.IntN(4) {
		headers[pick(r, "a", "b", "x-c")] = pick[any](r, "1", int64(1), int64(2), true)
	}
	return headers
}

// randomVHost has exchanges of every type that RabbitMQ brings along, bound to queues and to each other, in cycles too.
func randomVHost(r *rand.Rand, exchanges, queues, bindings int) VHost {
	var v VHost
	exchangeNames, queueNames := names("e", exchanges), names("q", queues)
	kinds := map[string]string{}
	for _, name := range exchangeNames {
		e := Exchange{Name: name, Type: pick(r, "direct", "fanout", "topic", "headers"), Arguments: topology.Arguments{}}
		if r.IntN(4) == 0 {
			e.Arguments[rmqtopology.ArgAlternateExchange] = pick(r, append(exchangeNames, "absent", "")...)
		}
		kinds[name] = e.Type
		v.Exchanges = append(v.Exchanges, e)
	}
	for _, name := range queueNames {
		v.Queues = append(v.Queues, rmqtopology.Queue{Name: name})
	}
	for range bindings {
		b := rmqtopology.Binding{Source: pick(r, exchangeNames...), Destination: pick(r, queueNames...), DestinationType: rmqtopology.BindingToQueue, RoutingKey: randomPattern(r), Arguments: topology.Arguments{}}
		if r.IntN(3) == 0 {
			b.Destination, b.DestinationType = pick(r, exchangeNames...), rmqtopology.BindingToExchange
		}
		if kinds[b.Source] == "headers" {
			b.Arguments = randomHeaders(r)
			if how := pick(r, "", "all", "any", "all-with-x", "any-with-x"); how != "" {
				b.Arguments[argMatch] = how
			}
		}
		if !slices.ContainsFunc(v.Bindings, func(have rmqtopology.Binding) bool { return have.Key() == b.Key() }) {
			v.Bindings = append(v.Bindings, b)
		}
	}
	for i := range r.IntN(3) {
		v.Policies = append(v.Policies, rmqtopology.Policy{
			Name: fmt.Sprint("p", i), Pattern: pick(r, "^e[0-3]$", "^e", "^q"), ApplyTo: pick(r, "all", "exchanges", "queues"), Priority: i,
			Definition: pick(r, topology.Arguments{rmqtopology.ArgAlternateExchange: pick(r, exchangeNames...)},
				topology.Arguments{"max-length": int64(1000)}),
		})
	}
	return v
}
