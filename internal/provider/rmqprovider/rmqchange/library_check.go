package rmqchange

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The acknowledge_warnings values for warnings about a convention's library. That is the third-party client library,
// such as shove, whose queue names and arguments the convention follows.
const (
	// WarningLibraryArguments confirms that applications declare the queue as it is configured, or declare nothing.
	WarningLibraryArguments = "library_arguments"
	// WarningMissingHoldQueues confirms that no application needs one hold queue per retry.
	WarningMissingHoldQueues = "missing_hold_queues"
)

// warnOfLibraryArguments warns if the convention's library would declare a queue with other arguments.
func (p PlannedResource) warnOfLibraryArguments(diags *diag.Diagnostics) {
	if slices.Contains(p.Acknowledged, WarningLibraryArguments) {
		return
	}
	isIgnored := func(key string) bool { return slices.Contains(p.Ignore, key) }
	q := p.Objects.Queues[0] // a resource's queues have the same argument names
	extraKeys, missingKeys := q.LibraryMismatch(p.Convention)
	warn := func(keys []string, problem, fix string) {
		keys = slices.DeleteFunc(keys, isIgnored)
		if len(keys) > 0 {
			diags.AddWarning("The convention's library declares other arguments", fmt.Sprintf(
				"Queue %q %s. RabbitMQ can refuse the library's declaration with 406 PRECONDITION_FAILED. %s. "+
					"If applications declare the queue as it is configured, or declare nothing, set acknowledge_warnings = [%q].",
				q.Name, fmt.Sprintf(problem, strings.Join(keys, ", "), p.Convention), fix, WarningLibraryArguments))
		}
	}
	warn(extraKeys, "has %s, which %s does not declare by default", "Remove the setting")
	warn(missingKeys, "has %s in a policy, but %s declares that in the queue's arguments",
		`Set settings_via = "arguments"`)
}

// checkDeadLetterType warns if the convention's library would declare the topic's dead-letter queue with another type.
func (p PlannedResource) checkDeadLetterType(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if p.Spec == nil || p.Spec.LibraryDeadLetterType() == "" || slices.Contains(p.Acknowledged, WarningLibraryArguments) {
		return nil
	}
	name, want := p.Spec.DeadLetterQueue, p.Spec.LibraryDeadLetterType()
	q, isPlanned := rt.RoutingOf(p.VHost).Queue(name)
	if !isPlanned {
		live, found, err := view.FindQueue(ctx, p.VHost, name)
		if !found {
			return err
		}
		q.Type = live.Type
	}
	if q.Type != want {
		diags.AddAttributeWarning(path.Root("dead_letter_queue"), "The convention's library declares another queue type", fmt.Sprintf(
			"Dead-letter queue %q is a %s queue, but %s gives it the work queue's type, %s. "+
				"RabbitMQ refuses the library's declaration with 406 PRECONDITION_FAILED. "+
				"Set work_queue_type = %q on the dead-letter queue. "+
				"If applications declare the queue as it is configured, or declare nothing, set acknowledge_warnings = [%q].",
			name, q.Type, p.Convention, want, want, WarningLibraryArguments))
	}
	return nil
}

// WarnOfMissingTiers warns if the convention's library uses hold queues that the ladder lacks. Adding them
// automatically would change the manifests of existing topics.
func WarnOfMissingTiers(spec rmqtopology.Spec, acknowledged []string, diags *diag.Diagnostics) {
	if spec.MissingTiers() == 0 || slices.Contains(acknowledged, WarningMissingHoldQueues) {
		return
	}
	tierCount := len(spec.HoldDelays)
	lastDelay := spec.HoldDelays[tierCount-1]
	diags.AddAttributeWarning(path.Root("hold_queues"), "The convention's library uses more hold queues", fmt.Sprintf(
		"Topic %q has %d retries, and %s uses one hold queue per retry, but the ladder ends before %q. "+
			"The library creates the missing queues outside Terraform or, if it declares nothing, cannot delay those retries. "+
			"Repeat %q in the ladder's delays until there are %d. "+
			"Upgrade the redeliver library in Go consumers first: older releases refuse repeated delays. "+
			"If only Go consumers use the topic, set acknowledge_warnings = [%q].",
		spec.Topic, spec.Retry.MaxRetries, spec.Convention, spec.HoldQueueName(tierCount, lastDelay, 0),
		topology.FormatDuration(lastDelay), spec.Retry.MaxRetries, WarningMissingHoldQueues))
}
