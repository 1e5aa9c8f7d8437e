package rmqtopology

import (
	"maps"
	"slices"
)

// WithOldArguments returns q with the named arguments copied from the old queue, which q replaces. If the old queue
// lacks a named argument, the argument is removed. There are two exceptions. If this broker version would refuse an old
// value, q keeps its value: declaring q must not fail, because the old queue is already deleted by then. And q keeps
// its dead-letter exchange if a dead-letter routing key remains, because the key requires an exchange.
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
	return slices.ContainsFunc(knownSettings[key].support, func(rule supportRule) bool {
		return rule.consequence == brokerRefuses && (rule.appliesTo == nil || rule.appliesTo(value)) &&
			rule.unmetRequirement(q.Type, version) != ""
	})
}
