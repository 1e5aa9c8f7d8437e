package rmqtopology

import (
	"maps"
	"slices"
)

// WithOldArguments returns q with the named arguments taken from old, the queue that it replaces. A named argument that
// old lacks is removed. If this broker version would refuse an old value, the computed value stays, because the old
// queue is already deleted when q is declared. The computed dead-letter exchange also stays if a routing key needs it.
func (q Queue) WithOldArguments(names []string, old LiveQueue, version string) Queue {
	result := q
	result.Arguments = maps.Clone(q.Arguments)
	if slices.Contains(names, ArgQueueType) && old.Type != "" {
		result.Type, result.Arguments[ArgQueueType] = old.Type, string(old.Type)
		if slices.ContainsFunc(slices.Collect(maps.Keys(result.Arguments)), func(key string) bool {
			return result.isRefused(key, result.Arguments[key], version)
		}) {
			result.Type, result.Arguments[ArgQueueType] = q.Type, q.Arguments[ArgQueueType]
		}
	}
	for _, name := range names {
		value, ok := old.Arguments[name]
		switch {
		case name == ArgQueueType:
		case !ok:
			delete(result.Arguments, name)
		case !result.isRefused(name, value, version):
			result.Arguments[name] = value
		}
	}
	_, hasKey := result.Arguments[ArgDeadLetterKey]
	if _, hasExchange := result.Arguments[ArgDeadLetterExchange]; hasKey && !hasExchange {
		if computed, ok := q.Arguments[ArgDeadLetterExchange]; ok {
			result.Arguments[ArgDeadLetterExchange] = computed
		} else {
			delete(result.Arguments, ArgDeadLetterKey)
		}
	}
	return result
}

// isRefused reports whether a broker of this version is known to refuse the queue for an argument.
func (q Queue) isRefused(key string, value any, version string) bool {
	return slices.ContainsFunc(supportRules[key], func(rule supportRule) bool {
		return rule.consequence == brokerRefuses && (rule.appliesTo == nil || rule.appliesTo(value)) &&
			rule.unmetRequirement(q.Type, version) != ""
	})
}
