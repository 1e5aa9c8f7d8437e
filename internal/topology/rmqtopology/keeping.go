package rmqtopology

import (
	"maps"
	"slices"
)

// Keeping is the queue with the named arguments of the queue that it replaces, and without those of them that the other one
// lacks. An argument that a broker of this version would refuse stays as it is computed: the other queue is gone by then. So
// does the dead-letter exchange that a routing key needs.
func (q Queue) Keeping(names []string, was LiveQueue, version string) Queue {
	kept := q
	kept.Arguments = maps.Clone(q.Arguments)
	if slices.Contains(names, ArgQueueType) && was.Type != "" {
		kept.Type, kept.Arguments[ArgQueueType] = was.Type, string(was.Type)
		if slices.ContainsFunc(slices.Collect(maps.Keys(kept.Arguments)), func(key string) bool { return kept.refused(key, kept.Arguments[key], version) }) {
			kept.Type, kept.Arguments[ArgQueueType] = q.Type, q.Arguments[ArgQueueType]
		}
	}
	for _, name := range names {
		value, had := was.Arguments[name]
		switch {
		case name == ArgQueueType:
		case !had:
			delete(kept.Arguments, name)
		case !kept.refused(name, value, version):
			kept.Arguments[name] = value
		}
	}
	_, hasKey := kept.Arguments[ArgDeadLetterKey]
	if _, routed := kept.Arguments[ArgDeadLetterExchange]; hasKey && !routed {
		if computed, ok := q.Arguments[ArgDeadLetterExchange]; ok {
			kept.Arguments[ArgDeadLetterExchange] = computed
		} else {
			delete(kept.Arguments, ArgDeadLetterKey)
		}
	}
	return kept
}

// refused reports whether a broker of this version is known to refuse the queue for an argument.
func (q Queue) refused(key string, value any, version string) bool {
	return slices.ContainsFunc(supported[key], func(rule support) bool {
		return rule.otherwise == brokerRefuses && (rule.fits == nil || rule.fits(value)) && rule.needs(q.Type, version) != ""
	})
}
