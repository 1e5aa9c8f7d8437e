package rmqchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// The acknowledge_warnings values for warnings about the live broker.
const (
	// WarningPolicy accepts that a policy changes the queue's settings.
	WarningPolicy = "policy"
	// WarningDefaultType confirms that no application declares the classic queue without its type.
	WarningDefaultType = "default_queue_type"
	// WarningCycle accepts that dead letters return to their queue.
	WarningCycle = "dead_letter_cycle"
	// WarningDeliveryLimit accepts that the queue drops messages at its delivery limit.
	WarningDeliveryLimit = "delivery_limit"
)

// PlannedResource is the planned form of one queue resource, for comparison with the live broker.
type PlannedResource struct {
	VHost      string
	Convention topology.Convention
	Objects    rmqtopology.Objects
	// Spec is nil unless the resource is a topic.
	Spec *rmqtopology.Spec
	// Exists is true if the state has the resource. IsReplacementCreate marks the create half of a replacement.
	Exists, IsReplacementCreate bool
	// Adopt, Ignore and Acknowledged are the values of adopt_existing, ignore_arguments and acknowledge_warnings.
	Adopt bool
	// Extra is the value of extra_arguments. StateArguments holds the arguments in the state, by queue name.
	Extra                topology.Arguments
	StateArguments       map[string]map[string]string
	Ignore, Acknowledged []string
	// Merge is the value of merge_policy: the policy that the provider creates for each queue also gets the keys of
	// another policy that matches the queue.
	Merge bool
	// ResourceType and ImportID are for the import block in a diagnostic.
	ResourceType, ImportID string
}

// CheckPlan compares a planned resource with the live broker. It adds errors for settings that the broker does not
// support, and warnings for behaviour that would differ from the configuration. It warns once if a check cannot run.
func (rt *Runtime) CheckPlan(ctx context.Context, p PlannedResource, diags *diag.Diagnostics) (ok bool) {
	p.warnOfLibraryArguments(diags)
	client, err := rt.ReachableClient()
	if err != nil {
		rt.WarnUnchecked(diags, err)
		return true
	}
	if !p.checkArguments(ctx, client, diags) {
		return false
	}
	rt.RoutingOf(p.VHost).planObjects(p.Objects)
	for _, e := range p.Objects.Exchanges {
		rt.Claims.Add(tfutil.ObjectKey("exchange", p.VHost, e.Name), ensures)
	}
	if p.Adopt && !rt.Applying.Load() {
		p.noteAdoptable(ctx, rt, client.View())
	}
	if !rt.MayQueryBroker(p.Exists) || rt.Claims.Has(VHostKey(p.VHost), Creates) {
		return true
	}
	if client.VHostGone(ctx, p.VHost) {
		rt.warnUncheckedOnce.Do(func() {
			diags.AddWarning(fmt.Sprintf("Vhost %q does not exist", p.VHost),
				"This plan creates objects in the vhost. Create the vhost first, "+
					"or in the same run.")
		})
		return true
	}
	view := client.View()
	for _, check := range []func(context.Context, *Runtime, *rmqadmin.View, *diag.Diagnostics) error{
		p.checkReplicas, p.tryQueue, p.checkExisting, p.checkExchanges, p.checkPolicyConflicts, p.checkPolicies,
		p.checkConsumers, p.checkCycle, p.checkDefaultType,
		p.checkDeadLetterType, p.checkDeliveryLimit, p.checkQueueLimit, p.checkOneReplica,
	} {
		if err := check(ctx, rt, view, diags); err != nil {
			rt.WarnUnchecked(diags, err)
		}
	}
	return !diags.HasError()
}

// noteAdoptable records in rt.Claims which queues already have the planned arguments. A replacement with adopt_existing
// could take these queues over, with their messages.
func (p PlannedResource) noteAdoptable(ctx context.Context, rt *Runtime, view *rmqadmin.View) {
	for _, q := range p.Objects.Queues {
		liveArgs := p.StateArguments[q.Name]
		if liveArgs == nil {
			if live, found, _ := view.FindQueue(ctx, p.VHost, q.Name); found { // other checks report the error
				liveArgs = StateArguments(live)
			}
		}
		if len(queueDifferences(q, liveArgs, p.Ignore)) == 0 {
			rt.Claims.Add(tfutil.ObjectKey("queue", p.VHost, q.Name), adoptable)
		}
	}
}

// WarnUnchecked warns once that the plan was not checked against the broker, and gives the reason. Endpoints of two
// clusters are an error, because apply would refuse them.
func (rt *Runtime) WarnUnchecked(diags *diag.Diagnostics, err error) {
	if errors.Is(err, errNotConfigured) || rt.Applying.Load() {
		return // RefuseUnconfigured or the write reports it
	}
	if errors.Is(err, rmqadmin.ErrOtherCluster) {
		diags.AddError("The endpoints belong to different brokers", tfutil.Sentence(err))
		return
	}
	rt.warnUncheckedOnce.Do(func() {
		diags.AddWarning("The plan was not checked against the broker",
			tfutil.Sentence(err)+" This plan may not report existing objects, policies, "+
				"hold queue consumers, dead-letter cycles, or messages in queues that it deletes. "+
				"Apply still refuses to take over existing objects or to delete queues that hold messages.")
	})
}

// checkArguments refuses arguments that this broker would reject or silently ignore. Only extra arguments can fail
// here: max_priority, delivery_limit and the strategy were already checked against the queue's type and the broker.
func (p PlannedResource) checkArguments(ctx context.Context, client *rmqadmin.Client, diags *diag.Diagnostics) bool {
	// Ping returns the result that it cached when the provider was configured.
	broker, err := client.Ping(ctx)
	if err != nil {
		return true
	}
	var argumentErr error
	for _, q := range p.Objects.Queues {
		if q.Custom && p.StateArguments[q.Name] != nil && len(queueDifferences(q, p.StateArguments[q.Name], p.Ignore)) == 0 {
			// With convention = "custom", accept an existing queue that already has these arguments.
			continue
		}
		if argumentErr = q.CheckArguments(broker.Version); argumentErr != nil {
			break // the resource's other queues have the same arguments
		}
	}
	if argumentErr != nil {
		diags.AddAttributeError(path.Root("extra_arguments"), "The broker does not support an argument",
			tfutil.Sentence(argumentErr))
	}
	return argumentErr == nil
}

// checkReplicas refuses more replicas than the cluster has nodes. checkPolicies checks the replicas that a policy sets.
func (p PlannedResource) checkReplicas(
	ctx context.Context, _ *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	for _, q := range p.Objects.Queues {
		if q.Arguments[rmqtopology.ArgQuorumGroupSize] == nil && q.Arguments[rmqtopology.ArgQuorumTargetSize] == nil {
			continue
		}
		vhostInfo, err := view.VHost(ctx, p.VHost)
		if err == nil && q.CheckReplicas(vhostInfo.Nodes) != nil {
			vhostInfo.Nodes, err = view.CountNodes(ctx, p.VHost)
		}
		if err != nil {
			return err
		}
		if err := q.CheckReplicas(vhostInfo.Nodes); err != nil {
			diags.AddAttributeError(path.Root("extra_arguments"), "The cluster is too small", tfutil.Sentence(err))
			return nil
		}
	}
	return nil
}

// tryQueue declares a temporary queue as a trial, and refuses arguments that RabbitMQ rejects. The valid arguments
// depend on the broker's version, and a replacement would fail only after the old queue is deleted. Queues with the
// same vhost, type and extra arguments share one trial.
func (p PlannedResource) tryQueue(ctx context.Context, rt *Runtime, _ *rmqadmin.View, diags *diag.Diagnostics) error {
	index := slices.IndexFunc(p.Objects.Queues, func(q rmqtopology.Queue) bool {
		return p.StateArguments[q.Name] == nil || len(queueDifferences(q, p.StateArguments[q.Name], p.Ignore)) > 0
	})
	if index < 0 || len(p.Extra) == 0 {
		return nil
	}
	client, err := rt.Client()
	if err != nil {
		return err
	}
	q := p.Objects.Queues[index]
	q.Arguments = maps.Clone(q.Arguments)
	// Try all extra arguments, even those that will go into a policy, because RabbitMQ validates both the same way.
	maps.Copy(q.Arguments, p.Extra)
	refusal, err := rt.TrialCache.Once(tfutil.ObjectKey(string(q.Type), p.VHost, topology.CanonicalJSON(p.Extra)),
		func() (string, error) {
			return client.TryQueue(ctx, p.VHost, q)
		})
	if refusal != "" {
		diags.AddAttributeError(path.Root("extra_arguments"), "RabbitMQ refuses an argument",
			fmt.Sprintf("Queue %q in vhost %q cannot be created with these extra_arguments: %s. Correct the argument, or "+
				"leave it out.", q.Name, p.VHost, refusal))
	}
	// Decide whether q replaces an existing queue. It does not if q is a new hold queue in a ladder that grows.
	replaces := p.Exists && (p.StateArguments[q.Name] != nil || len(p.Objects.Queues) <= len(p.StateArguments))
	rt.WarnOfSkippedTrial(ctx, diags, QueueObject(p.VHost, q.Name), replaces, err)
	return nil
}

// checkExisting reports queues that the plan creates but that already exist.
func (p PlannedResource) checkExisting(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if p.IsReplacementCreate {
		return nil
	}
	var names, texts []string
	hasDifferences := false
	for _, q := range p.Objects.Queues {
		if p.StateArguments[q.Name] != nil || rt.IsInState(tfutil.ObjectKey("queue", p.VHost, q.Name)) {
			continue // managed by this resource, or by another that may be destroyed first
		}
		live, found, err := view.FindQueue(ctx, p.VHost, q.Name)
		if err != nil {
			return err
		}
		if found {
			names = append(names, q.Name)
			texts = append(texts, describeComparison(fmt.Sprintf("The arguments of queue %q", q.Name), q, live, p.Ignore))
			hasDifferences = hasDifferences || len(queueDifferences(q, StateArguments(live), p.Ignore)) > 0
		}
	}
	if len(names) == 0 {
		return nil
	}
	block := tfutil.ImportBlock(p.ResourceType, p.ImportID)
	switch {
	case !p.Adopt:
		rt.RefuseExisting(diags, p.Exists, fmt.Sprintf("Queue %q already exists", names[0]),
			fmt.Sprintf("This plan creates it in vhost %q.\n%s\n%s\n%s\nTo manage it, import it:\n%s\nor set adopt_existing "+
				"= true.",
				p.VHost, strings.Join(texts, "\n"), tfutil.ExistsCause, tfutil.AddressChangeAdvice, block))
	case hasDifferences:
		rt.RefuseExisting(diags, p.Exists, fmt.Sprintf("Queue %q exists and cannot be adopted", names[0]),
			fmt.Sprintf("The queue in vhost %q has different arguments, and RabbitMQ cannot change them.\n%s\nAccept a "+
				"difference with ignore_arguments, or import the queue to replace it:\n%s",
				p.VHost, strings.Join(texts, "\n"), block))
	default:
		diags.AddWarning(fmt.Sprintf("Queue %q exists and is adopted", names[0]),
			fmt.Sprintf("adopt_existing is true: apply takes over %s in vhost %q, with existing messages, bindings and "+
				"consumers, and creates any missing objects.", QuoteNames(names), p.VHost))
	}
	return nil
}

// RefuseExisting refuses to create an object that exists. It adds an error only if Terraform is certainly running a
// plan: isPlan is true, or a resource has been refreshed. An apply plans its creates again, and with
// create_before_destroy the old object still exists then. An error would keep Terraform from restoring that object to
// the state. So without a refresh, as in a configuration's first plan, it only warns, and Create refuses.
func (rt *Runtime) RefuseExisting(diags *diag.Diagnostics, isPlan bool, summary, detail string) {
	if isPlan || rt.Refreshed.Load() {
		diags.AddError(summary, detail)
	} else {
		diags.AddWarning(summary, detail+"\nApply refuses to create it.")
	}
}

// checkExchanges refuses new queues whose exchanges exist with another type or other properties. For existing queues,
// such an exchange is drift.
func (p PlannedResource) checkExchanges(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if p.IsReplacementCreate || !slices.ContainsFunc(p.Objects.Queues, func(q rmqtopology.Queue) bool {
		return p.StateArguments[q.Name] == nil
	}) {
		return nil
	}
	for _, e := range p.Objects.Exchanges {
		live, err := view.Exchange(ctx, p.VHost, e.Name)
		switch {
		case errors.Is(err, rmqadmin.ErrNotFound) ||
			rt.Claims.Has(tfutil.ObjectKey("exchange", p.VHost, e.Name), RenamesFrom|Destroys):
		case err != nil:
			return err
		default:
			AddBrokerError(diags, "An exchange has the wrong type", refuseMismatchedExchange(p.VHost, e, live))
		}
	}
	return nil
}

// checkPolicies reports policies that contradict the queues' arguments.
func (p PlannedResource) checkPolicies(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	policies, err := rt.PlannedPolicies(ctx, view, p.VHost)
	if err != nil || len(policies) == 0 {
		return err
	}
	vhostInfo, err := view.VHost(ctx, p.VHost)
	if err != nil {
		return err
	}
	var texts []string
	isAcknowledged := slices.Contains(p.Acknowledged, WarningPolicy)
	for _, q := range p.Objects.Queues {
		live, _, err := view.FindQueue(ctx, p.VHost, q.Name)
		if err != nil {
			return err
		}
		if err := q.CheckReplicasOf(policies, live.Policy, max(vhostInfo.Nodes, len(live.Members))); err != nil {
			texts = append(texts, fmt.Sprintf("  queue %q: %s", q.Name, err))
		}
		effects := q.Effects(policies, live.Policy)
		if p.Spec != nil && q.Role == topology.RoleWork {
			if err := p.Spec.CheckConsumerTimeout(effects); err != nil {
				diags.AddAttributeError(path.Root("retry"), "A policy shortens the consumer timeout", tfutil.Sentence(err))
				return nil
			}
		}
		for _, e := range q.Contradictions(effects) {
			// If this configuration manages the policy, assume that its effect is intended. But still warn if the
			// policy overrides an argument that the provider computes, because retries depend on these arguments.
			_, isExtra := p.Extra[e.Key]
			mayBeIntended := e.Argument == "" || isExtra
			if !isAcknowledged && (!mayBeIntended || !rt.managesPolicy(ctx, p.VHost, e.Policy)) {
				texts = append(texts, fmt.Sprintf("  queue %q: %s", q.Name, e))
			}
		}
	}
	if len(texts) > 0 && !isAcknowledged {
		diags.AddWarning("A policy contradicts the configuration",
			fmt.Sprintf("In vhost %q the effective settings differ from the configuration:\n%s\nExclude these queues from "+
				"the policy, or set its values no lower than the configuration. If this is intended, or the policy is "+
				"your host's, set acknowledge_warnings = [%q].", p.VHost, strings.Join(texts, "\n"), WarningPolicy))
	}
	return nil
}

// checkDeliveryLimit warns about a dead-letter or parked queue that drops messages at its delivery limit.
func (p PlannedResource) checkDeliveryLimit(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	q := p.Objects.Queues[0]
	if q.Role == topology.RoleWork || q.Role == topology.RoleHold ||
		slices.Contains(p.Acknowledged, WarningDeliveryLimit) {
		return nil
	}
	version, versionErr := view.Version(ctx)
	policies, policiesErr := rt.PlannedPolicies(ctx, view, p.VHost)
	live, found, err := view.FindQueue(ctx, p.VHost, q.Name)
	if err := cmp.Or(versionErr, policiesErr, err); err != nil {
		return err
	}
	if found {
		q = q.WithOldArguments(p.Ignore, ParseStateArguments(q.Name, StateArguments(live)), version)
	}
	if text := (rmqtopology.Deliveries{Queue: q, Policies: policies, Policy: live.Policy}).Warning(version); text != "" {
		diags.AddWarning("The queue drops messages at its delivery limit",
			fmt.Sprintf("%s To accept the loss, set acknowledge_warnings = [%q].", text, WarningDeliveryLimit))
	}
	return nil
}

// checkConsumers warns of consumers on hold queues.
func (p PlannedResource) checkConsumers(
	ctx context.Context, _ *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if !p.Exists && !p.Adopt {
		return nil
	}
	for _, q := range p.Objects.Queues {
		if q.Role != topology.RoleHold {
			continue
		}
		consumers, err := view.Consumers(ctx, p.VHost, q.Name)
		if err != nil && !errors.Is(err, rmqadmin.ErrNoStatistics) {
			return err
		}
		if len(consumers) == 0 {
			continue
		}
		texts := make([]string, len(consumers))
		for i, c := range consumers {
			texts[i] = c.String()
		}
		diags.AddWarning(fmt.Sprintf("Hold queue %q has consumers", q.Name),
			fmt.Sprintf("In vhost %q hold queue %q has %d %s: %s. Consumed messages skip their delay of %s, "+
				"and acknowledged ones never return to the work queue. Consume from the work queue instead.", p.VHost, q.Name,
				len(consumers), plural.Of(len(consumers), "consumer", "consumers"), strings.Join(texts, ", "),
				topology.FormatDuration(q.Delay)))
	}
	return nil
}

// checkCycle warns if dead letters can return to their queue.
func (p PlannedResource) checkCycle(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if slices.Contains(p.Acknowledged, WarningCycle) {
		return nil
	}
	policies, err := rt.PlannedPolicies(ctx, view, p.VHost)
	if err != nil {
		return err
	}
	policyDeadLetters := slices.ContainsFunc(policies, func(p rmqtopology.Policy) bool {
		return p.MergeWithArguments(nil)[rmqtopology.ArgDeadLetterExchange] != nil
	})
	for _, q := range p.Objects.Queues {
		if q.Role == topology.RoleHold {
			continue // the check of its work queue finds the cycle
		}
		if !policyDeadLetters && q.Settings()[rmqtopology.ArgDeadLetterExchange] == nil {
			continue // there is no need to read the vhost's routes
		}
		var cycle []string
		rt.FollowRoutes(ctx, p.VHost, diags, func(m *routes.Map, settings routes.SettingsOf) {
			// The dead_letter_loop strategy forms a cycle on purpose, which is safe while only consumers send messages
			// into it. Report that cycle only if the broker can also dead-letter without a rejection.
			if p.Spec == nil || p.Spec.Retry.Strategy != topology.DeadLetterLoop ||
				rmqtopology.DeadLettersWithoutReject(q.Type, settings(q.Name)) {
				cycle = m.Cycle(settings, q.Name)
			}
		})
		if len(cycle) == 0 || !rt.recordCycle(p.VHost, cycle) {
			continue
		}
		diags.AddWarning("Dead-lettering forms a cycle",
			fmt.Sprintf("In vhost %q dead letters of queue %q can return to it: %s. "+
				"RabbitMQ silently drops a message that completes the cycle without a rejection, and a rejected message can "+
				"loop forever. Change or remove the dead-letter route of one of these queues. If the cycle is intended, set "+
				"acknowledge_warnings = [%q].", p.VHost, q.Name, strings.Join(append(slices.Clone(cycle), q.Name), " -> "),
				WarningCycle))
	}
	return nil
}

// checkDefaultType warns if the vhost's default queue type makes applications declare another type than the planned
// type.
func (p PlannedResource) checkDefaultType(
	ctx context.Context, _ *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	index := slices.IndexFunc(p.Objects.Queues, func(q rmqtopology.Queue) bool { return q.Type == rmqtopology.Classic })
	if index < 0 || !rmqtopology.DeclaresWithoutType(p.Convention) || slices.Contains(p.Acknowledged, WarningDefaultType) {
		return nil
	}
	vhostInfo, err := view.VHost(ctx, p.VHost)
	if err != nil {
		return err
	}
	if vhostInfo.DefaultQueueType != "" && vhostInfo.DefaultQueueType != rmqtopology.Classic {
		diags.AddWarning("The vhost's default queue type is not classic",
			fmt.Sprintf("Vhost %q has the default queue type %s, but queue %q is classic, because the provider sets %s. "+
				"An application of the %s convention declares no type, so it fails with 406 PRECONDITION_FAILED, "+
				"or creates a %s queue if it declares first. Set the vhost's default queue type to classic. If applications "+
				"declare nothing, set acknowledge_warnings = [%q].",
				p.VHost, vhostInfo.DefaultQueueType, p.Objects.Queues[index].Name, rmqtopology.ArgQueueType, p.Convention,
				vhostInfo.DefaultQueueType, WarningDefaultType))
	}
	return nil
}

// recordCycle records a dead-letter cycle, and reports whether it is new to this run.
func (rt *Runtime) recordCycle(vhost string, cycle []string) bool {
	key := tfutil.ObjectKey("queues", vhost, strings.Join(slices.Sorted(slices.Values(cycle)), "\x00"))
	rt.mu.Lock()
	defer rt.mu.Unlock()
	isNew := !rt.reportedCycles[key]
	rt.reportedCycles[key] = true
	return isNew
}

// QuoteNames quotes names and joins them with commas.
func QuoteNames(names []string) string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(texts, ", ")
}
