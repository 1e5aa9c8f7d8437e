package rmqtopology

import (
	"maps"
	"slices"
)

// Keeping returns q with the named arguments taken from was, the queue that it replaces. A named argument that was
// lacks is removed. If this broker version would refuse an old value, the computed value stays, because the old queue
// is already deleted when q is declared. The computed dead-letter exchange also stays if a routing key needs it.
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
