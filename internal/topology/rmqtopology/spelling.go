package rmqtopology

import (
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// queueArguments lists the queue arguments that RabbitMQ knows without plugins.
var queueArguments = slices.DeleteFunc(slices.Sorted(maps.Keys(knownSettings)), func(key string) bool {
	return knownSettings[key].place != inArguments
})

// IsArgument reports whether RabbitMQ knows a queue argument.
func IsArgument(key string) bool { return slices.Contains(queueArguments, key) }

// Misspelling is an argument that RabbitMQ ignores, and the known argument that it resembles.
type Misspelling struct{ Key, Known string }

// QueueMisspellings finds the near misses among a queue's arguments. Other unknown arguments may be a plugin's.
func QueueMisspellings(arguments topology.Arguments) []Misspelling {
	return misspellings(arguments, queueArguments)
}

// ExchangeMisspellings is [QueueMisspellings] for an exchange.
func ExchangeMisspellings(arguments topology.Arguments) []Misspelling {
	return misspellings(arguments, []string{ArgAlternateExchange})
}

func misspellings(arguments topology.Arguments, known []string) (found []Misspelling) {
	stem := func(key string) string {
		return strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(key), "_", "-"), "x-")
	}
	for _, key := range slices.Sorted(maps.Keys(arguments)) {
		if slices.Contains(known, key) {
			continue
		}
		distance := func(other string) int { return topology.EditDistance(stem(key), stem(other)) }
		nearest := slices.MinFunc(known, func(a, b string) int { return distance(a) - distance(b) })
		if distance(nearest) <= min(2, len(stem(nearest))/4) {
			found = append(found, Misspelling{key, nearest})
		}
	}
	return found
}
