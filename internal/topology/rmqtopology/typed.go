package rmqtopology

import (
	"maps"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TypedArguments converts text to a number or a boolean if RabbitMQ defines the queue argument as such. Terraform
// turns all values of a map into text if one of them is text.
func TypedArguments(arguments topology.Arguments) topology.Arguments { return typed(arguments, "x-") }

// TypedDefinition is [TypedArguments] for the definition of a policy.
func TypedDefinition(definition topology.Arguments) topology.Arguments { return typed(definition, "") }

func typed(values topology.Arguments, prefix string) topology.Arguments {
	out := maps.Clone(values)
	for key, value := range values {
		text, _ := value.(string)
		name, hasPrefix := strings.CutPrefix(key, prefix)
		if !hasPrefix {
			continue
		}

		kind := knownSettings["x-"+name].value
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && kind.isNumber {
			out[key] = n
		} else if kind.isBool && (text == "true" || text == "false") {
			out[key] = text == "true"
		}
	}
	return out
}
