package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A convention's library is the third-party client library, such as shove, whose queue names and arguments it follows.

// checkLibraryArguments warns if the convention's library would declare a queue with other arguments.
func (r Resource) checkLibraryArguments() (found Findings) {
	isIgnored := func(key string) bool { return slices.Contains(r.Ignore, key) }
	q := r.Objects.Queues[0] // a resource's queues have the same argument names
	extraKeys, missingKeys := q.LibraryMismatch(r.Convention)
	warn := func(keys []string, problem, fix string) {
		keys = slices.DeleteFunc(keys, isIgnored)
		if len(keys) > 0 {
			found = append(found, newWarning("The convention's library declares other arguments", fmt.Sprintf(
				"Queue %q %s. RabbitMQ can refuse the library's declaration with 406 PRECONDITION_FAILED. %s. "+
					"If applications declare the queue as it is configured, or declare nothing, set acknowledge_warnings = [%q].",
				q.Name, fmt.Sprintf(problem, strings.Join(keys, ", "), r.Convention), fix, WarningLibraryArguments),
			).Named(WarningLibraryArguments))
		}
	}
	warn(extraKeys, "has %s, which %s does not declare by default", "Remove the setting")
	warn(missingKeys, "has %s in a policy, but %s declares that in the queue's arguments",
		`Set settings_via = "arguments"`)
	return found
}

// checkTiers warns if the convention's library uses hold queues that the ladder lacks. Adding them
// automatically would change the manifests of existing topics.
func checkTiers(spec rmqtopology.Spec) Findings {
	if spec.MissingTiers() == 0 {
		return nil
	}
	tierCount := len(spec.HoldDelays)
	lastDelay := spec.HoldDelays[tierCount-1]
	return Findings{newWarning("The convention's library uses more hold queues", fmt.Sprintf(
		"Topic %q has %d retries, and %s uses one hold queue per retry, but the ladder ends before %q. "+
			"The library creates the missing queues outside Terraform or, if it declares nothing, cannot delay those retries. "+
			"Repeat %q in the ladder's delays until there are %d. "+
			"If only Go consumers use the topic, set acknowledge_warnings = [%q].",
		spec.Topic, spec.Retry.MaxRetries, spec.Convention, spec.HoldQueueName(tierCount, lastDelay, 0),
		topology.FormatDuration(lastDelay), spec.Retry.MaxRetries, WarningMissingHoldQueues),
	).At("hold_queues").Named(WarningMissingHoldQueues)}
}

// libraryDeadLetterQueue returns the topic's dead-letter queue if the library gives it the work queue's type, or "".
func (r Resource) libraryDeadLetterQueue() string {
	if r.Spec == nil || r.Spec.LibraryDeadLetterType() == "" {
		return ""
	}
	return r.Spec.DeadLetterQueue
}

// checkDeadLetterType warns if the convention's library would declare the topic's dead-letter queue with another type.
func (r Resource) checkDeadLetterType(f Facts) Findings {
	name := r.libraryDeadLetterQueue()
	if name == "" || f.DeadLetterType == "" || f.DeadLetterType == r.Spec.LibraryDeadLetterType() {
		return nil
	}
	want := r.Spec.LibraryDeadLetterType()
	return Findings{newWarning("The convention's library declares another queue type", fmt.Sprintf(
		"Dead-letter queue %q is a %s queue, but %s gives it the work queue's type, %s. "+
			"RabbitMQ refuses the library's declaration with 406 PRECONDITION_FAILED. "+
			"Set work_queue_type = %q on the dead-letter queue. "+
			"If applications declare the queue as it is configured, or declare nothing, set acknowledge_warnings = [%q].",
		name, f.DeadLetterType, r.Convention, want, want, WarningLibraryArguments),
	).At("dead_letter_queue").Named(WarningLibraryArguments)}
}

// untypedQueue returns the first classic queue that applications declare without a type, or "".
func (r Resource) untypedQueue() string {
	index := slices.IndexFunc(r.Objects.Queues, func(q rmqtopology.Queue) bool { return q.Type == rmqtopology.Classic })
	if index < 0 || !rmqtopology.DeclaresWithoutType(r.Convention) {
		return ""
	}
	return r.Objects.Queues[index].Name
}

// checkDefaultType warns if the vhost's default queue type makes applications declare another type than the planned
// type.
func (r Resource) checkDefaultType(f Facts) Findings {
	name, kind := r.untypedQueue(), f.VHost.Value.DefaultQueueType
	if name == "" || kind == "" || kind == rmqtopology.Classic {
		return nil
	}
	return Findings{newWarning("The vhost's default queue type is not classic",
		fmt.Sprintf("Vhost %q has the default queue type %s, but queue %q is classic, because the provider sets %s. "+
			"An application of the %s convention declares no type, so it fails with 406 PRECONDITION_FAILED, "+
			"or creates a %s queue if it declares first. Set the vhost's default queue type to classic. If applications "+
			"declare nothing, set acknowledge_warnings = [%q].",
			r.VHost, kind, name, rmqtopology.ArgQueueType, r.Convention, kind, WarningDefaultType),
	).Named(WarningDefaultType)}
}
