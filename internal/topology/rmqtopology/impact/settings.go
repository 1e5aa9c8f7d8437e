package impact

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// analysis is the state of one call of [VHost.Risks].
type analysis struct {
	VHost
	// indexBefore has the policies before the change, and indexAfter has the policies after it.
	indexBefore, indexAfter *routes.Map
	// settingsAfter returns the settings of every queue after the change.
	settingsAfter func() map[string]settings
}

func newAnalysis(v VHost, c Change) *analysis {
	a := &analysis{
		VHost: v, indexBefore: routes.New(routes.VHost{Policies: v.Policies}),
		indexAfter: routes.New(routes.VHost{Policies: c.Apply(v.Policies)}),
	}
	a.settingsAfter = sync.OnceValue(func() map[string]settings {
		all := make(map[string]settings, len(v.Queues))
		for _, q := range v.Queues {
			all[q.Name] = settings{Name: q.Name, Type: q.Type, Arguments: a.indexAfter.Settings(q, "")}
		}
		return all
	})
	return a
}

// settings is a queue whose arguments include the values that policies set.
type settings rmqtopology.Queue

// settingsUnder returns the settings of a queue to which this policy and the operator policies apply.
func (a *analysis) settingsUnder(q rmqtopology.Queue, p rmqtopology.Policy) settings {
	policies := slices.DeleteFunc(a.indexBefore.Policies(q.Name), func(p rmqtopology.Policy) bool { return !p.Operator })
	if p.Name != "" {
		policies = append(policies, p)
	}
	return settings{Name: q.Name, Type: q.Type, Arguments: q.EffectiveSettings(policies, p.Name)}
}

func (s settings) limit(key string) int64 {
	if n, ok := s.Arguments[key].(int64); ok {
		return n
	}
	return rmqtopology.Unlimited
}

func (s settings) hasTTL() bool { return s.limit(rmqtopology.ArgMessageTTL) != rmqtopology.Unlimited }

func (s settings) rejectsWhenFull() bool { return rmqtopology.Queue(s).Capacity(nil).RejectsWhenFull }

func (s settings) atLeastOnce() bool {
	_, hasRoute := routes.RouteOf(s.Arguments)
	return hasRoute && s.Type == rmqtopology.Quorum && s.rejectsWhenFull() &&
		s.Arguments[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
}

var lengthLimits = []string{rmqtopology.ArgMaxLength, rmqtopology.ArgMaxLengthBytes}

// compareQueue returns the risks of replacing the policy that applies to a queue.
func (a *analysis) compareQueue(q rmqtopology.Queue, from, to rmqtopology.Policy) []Risk {
	if q.Type == stream {
		return compareStream(q, from, to)
	}
	before, after := a.settingsUnder(q, from), a.settingsUnder(q, to)
	risks := storedMessageRisks(before, after)
	problem, fix := a.findLostRoute(before, after)
	losesRoute := problem != ""
	if !losesRoute {
		problem, fix = a.findNewLoss(before, after)
	}
	if problem != "" {
		risks = append(risks, Risk{
			Kind: Discards, LosesRoute: losesRoute, Problem: fmt.Sprintf("queue %q %s", q.Name, problem), Fix: fix,
		})
	}
	for _, key := range a.keys(q.Name) {
		oldTargets, newTargets := a.deadLetters(before, key).Certain, a.deadLetters(after, key).Certain
		if len(newTargets) > max(1, len(oldTargets)) {
			return append(risks, Risk{
				Kind: Surprise, Fix: "If that is not intended, use a dead-letter routing key that reaches one queue",
				Problem: fmt.Sprintf("each dead letter of queue %q is copied to %s", q.Name, topology.QuotedList(newTargets)),
			})
		}
	}
	return risks
}

// storedMessageRisks finds the settings that remove messages which the queue already has. A new message TTL is
// not such a setting: it applies only to later messages (measured on 3.10 and 4.3).
func storedMessageRisks(before, after settings) []Risk {
	var risks []Risk
	add := func(key string, maxMessages int64, effect string) {
		risks = append(risks, Risk{
			Kind: Deletes, MaxMessages: maxMessages, Fix: "Drain the queue first, or raise " + rmqtopology.PolicyKey(key),
			Problem: fmt.Sprintf("%s = %d %s queue %q", rmqtopology.PolicyKey(key), after.limit(key), effect, after.Name),
		})
	}
	if after.limit(rmqtopology.ArgExpires) < before.limit(rmqtopology.ArgExpires) {
		add(rmqtopology.ArgExpires, 0, "can delete")
	}
	// A queue that rejects publishes when full drops no stored messages. The exception is a classic queue that only now
	// starts to reject: it applies the new limit before the new overflow mode (measured on 3.10 and 4.3).
	if after.rejectsWhenFull() && (before.rejectsWhenFull() || after.Type == rmqtopology.Quorum) {
		return risks
	}
	for _, key := range lengthLimits {
		limit := after.limit(key)
		switch {
		case limit == rmqtopology.Unlimited, limit >= before.limit(key) && !before.rejectsWhenFull():
		case key == rmqtopology.ArgMaxLength:
			add(key, limit, "drops the oldest messages of")
		default: // the size of the messages is unknown
			add(key, 0, "may drop the oldest messages of")
		}
	}
	return risks
}

const (
	routeFix = "Set a dead-letter-exchange that routes to another queue"
	bindFix  = "Bind a queue first. If this configuration does that, list the queue or binding in depends_on"
)

// findLostRoute describes how the queue's dead letters stop reaching a queue. problem is "" if they do not.
func (a *analysis) findLostRoute(before, after settings) (problem, fix string) {
	route, hasRoute := routes.RouteOf(after.Arguments)
	oldRoute, hadRoute := routes.RouteOf(before.Arguments)
	routeChanged := hasRoute != hadRoute || route != oldRoute
	describeUnroutable := func(r routes.Route) (string, string) {
		return fmt.Sprintf("dead-letters to %s, which reaches no queue", r), bindFix
	}
	if routeChanged && hasRoute && a.Routes.DeadLetters(after.Name, route).IsEmpty() {
		return describeUnroutable(route)
	}
	// Also try the queue's name, which is the routing key of a replayed message.
	for _, key := range append(a.keys(after.Name), after.Name) {
		switch {
		case !routeChanged || !a.reachesOtherQueue(before, key) || a.reachesOtherQueue(after, key):
		case hasRoute && route.KeepsKey:
			return describeUnroutable(routes.Route{Exchange: route.Exchange, Key: key})
		default:
			return "loses its dead-letter route, and discards rejected and expired messages", routeFix
		}
	}
	return "", ""
}

// findNewLoss describes the first other way in which the queue starts to lose messages. problem is "" if there is none.
func (a *analysis) findNewLoss(before, after settings) (problem, fix string) {
	_, hadRoute := routes.RouteOf(before.Arguments)
	if before.atLeastOnce() && !after.atLeastOnce() {
		return "stops dead-lettering at least once, and discards dead letters that no queue has confirmed",
			`Keep dead-letter-strategy = "at-least-once" and overflow = "reject-publish"`
	}
	if before.hasTTL() && !after.hasTTL() && hadRoute &&
		(definitions.HintsOf(after.Name).Hold || a.cycle(before, func(settings) bool { return true }) != nil) {
		return "loses its message TTL, so retries wait in it forever", "Keep message-ttl"
	}
	return describeNewLimits(a.lossyLimits(before), a.lossyLimits(after))
}

// describeNewLimits describes the new or lower limits that discard messages for the same reason as the first.
func describeNewLimits(oldLimits, newLimits map[string]lossyLimit) (problem, fix string) {
	var settings []string
	var reason string

	for _, key := range slices.Sorted(maps.Keys(newLimits)) {
		limit := newLimits[key]
		if old, hadLimit := oldLimits[key]; hadLimit && limit.value >= old.value {
			continue
		}

		switch reason {
		case "":
			reason = limit.reason
			fix = limit.fix
		case limit.reason:
			if fix != limit.fix {
				fix = routeFix // a route is the one fix that suits all limits
			}
		default:
			continue
		}
		settings = append(settings, fmt.Sprintf("%s = %d", rmqtopology.PolicyKey(key), limit.value))
	}

	if len(settings) == 0 {
		return "", ""
	}
	return fmt.Sprintf("discards messages at %s, because %s", strings.Join(settings, " and "), reason),
		"If the policy is not meant for these queues, exclude them from pattern. " + fix
}

// lossyLimit is a limit at which a queue discards messages.
type lossyLimit struct {
	value       int64
	reason, fix string
}

// lossyLimits returns the limits at which the queue discards messages, by argument.
func (a *analysis) lossyLimits(s settings) map[string]lossyLimit {
	limits := map[string]lossyLimit{}
	add := func(key string, value int64, reason, fix string) {
		if value != rmqtopology.Unlimited && reason != "" {
			limits[key] = lossyLimit{value, reason, fix}
		}
	}
	add(rmqtopology.ArgExpires, s.limit(rmqtopology.ArgExpires), "the broker deletes it when it is unused", "Remove expires")
	reason := ""
	if slices.ContainsFunc(a.keys(s.Name), func(key string) bool { return !a.reachesOtherQueue(s, key) }) {
		reason = "its dead letters reach no other queue"
	} else if cycle := a.cycle(s, settings.hasTTL); cycle != nil && !definitions.HintsOf(s.Name).Hold {
		reason = "RabbitMQ drops them in the dead-letter cycle " + topology.QuotedList(cycle)
	}
	add(rmqtopology.ArgMessageTTL, s.limit(rmqtopology.ArgMessageTTL), reason, routeFix)
	deliveries := rmqtopology.Deliveries{Queue: rmqtopology.Queue(s)}
	if limit, _ := deliveries.Limit(a.Version); deliveries.Check(a.Version) != nil {
		add(rmqtopology.ArgDeliveryLimit, limit, reason, routeFix+", or set delivery-limit = 1000000")
	}
	for _, key := range lengthLimits {
		switch {
		case s.limit(key) == rmqtopology.Unlimited:
		case !s.rejectsWhenFull():
			add(key, s.limit(key), reason, routeFix+`, or set overflow = "reject-publish"`)
		case s.Arguments[rmqtopology.ArgOverflow] == "reject-publish" || reason != "":
			if source := a.lossySource(s.Name); source != "" {
				add(key, s.limit(key), fmt.Sprintf("queue %q does not resend rejected dead letters", source),
					"Remove the limit, or dead-letter at least once from quorum queues")
			}
		}
	}
	return limits
}

// keys returns examples of the routing keys in a queue. A queue without bindings is reached by its name.
func (a *analysis) keys(queue string) []string {
	var keys []string
	for _, key := range a.Routes.Keys(queue) {
		keys = append(keys, key.Text)
	}
	if len(keys) == 0 {
		return []string{queue}
	}
	return keys
}

// deadLetters returns the queues that receive a dead letter which had this routing key.
func (a *analysis) deadLetters(s settings, key string) routes.Reached {
	route, hasRoute := routes.RouteOf(s.Arguments)
	if !hasRoute {
		return routes.Reached{}
	}
	if !route.KeepsKey {
		key = route.Key
	}
	return a.Routes.Publish(route.Exchange, routes.Message{Key: key, AnyHeaders: true})
}

// reachesOtherQueue reports whether a dead letter with this routing key can reach another queue.
func (a *analysis) reachesOtherQueue(s settings, key string) bool {
	reached := a.deadLetters(s, key)
	return slices.ContainsFunc(
		slices.Concat(reached.Certain, reached.Possible),
		func(q string) bool { return q != s.Name },
	)
}

// cycle returns the queues through which the dead letters of s return to s, or nil. The search passes through another
// queue only if the function forwards returns true for that queue.
func (a *analysis) cycle(s settings, forwards func(settings) bool) []string {
	cycle := a.Routes.Cycle(func(name string) topology.Arguments {
		if name == s.Name {
			return s.Arguments
		}
		if other := a.settingsAfter()[name]; forwards(other) {
			return other.Arguments
		}
		return nil
	}, s.Name)
	// Ignore a queue that dead-letters directly to itself. RabbitMQ drops the message on that route, but nothing is
	// lost if the exchange also routes it to another queue.
	if len(cycle) < 2 {
		return nil
	}
	return cycle
}

// lossySource returns a queue that dead-letters to target with the at-most-once strategy, or "".
func (a *analysis) lossySource(target string) string {
	for _, q := range a.Queues {
		s := a.settingsAfter()[q.Name]
		reaches := func(key string) bool { return slices.Contains(a.deadLetters(s, key).Certain, target) }
		if q.Name != target && !s.atLeastOnce() && slices.ContainsFunc(a.keys(q.Name), reaches) {
			return q.Name
		}
	}
	return ""
}

// compareExchange finds an alternate exchange that stops working. An argument overrides every policy.
func (a *analysis) compareExchange(e routes.Exchange, from, to rmqtopology.Policy) []Risk {
	const key = rmqtopology.ArgAlternateExchange
	before, hadAlternate := from.Definition[key].(string)
	after, hasAlternate := to.Definition[key].(string)
	reaches := func(exchange string) bool {
		return exchange != "" && !a.Routes.Publish(exchange, routes.Message{AnyKey: true, AnyHeaders: true}).IsEmpty()
	}
	risk := Risk{Kind: Discards, LosesRoute: true, Exchange: e.Name}
	switch {
	case e.Arguments[key] != nil, hadAlternate == hasAlternate && before == after:
		return nil
	case hasAlternate && !reaches(after):
		risk.Problem = fmt.Sprintf("exchange %q sends unroutable messages to exchange %q, which reaches no queue",
			e.Name, after)
		risk.Fix = bindFix
		// This is no new loss if the exchange already discarded unroutable messages before the change.
		if !reaches(before) {
			risk.Kind = Surprise
		}
	case !hasAlternate && reaches(before):
		risk.Problem = fmt.Sprintf("exchange %q loses its alternate exchange, and discards unroutable messages", e.Name)
		risk.Fix = "Keep " + key
	default:
		return nil
	}
	return []Risk{risk}
}

const stream topology.QueueType = "stream"

// ageUnits are the units of max-age, in seconds.
var ageUnits = map[string]int64{"Y": 365 * 86400, "M": 30 * 86400, "D": 86400, "h": 3600, "m": 60, "s": 1}

// compareStream finds a shorter retention. On a stream, a policy overrides the argument.
func compareStream(q rmqtopology.Queue, from, to rmqtopology.Policy) []Risk {
	retention := func(p rmqtopology.Policy, key string) int64 {
		s := settings{Arguments: q.Arguments.Clone()}
		maps.Copy(s.Arguments, p.MergeWithArguments(nil))
		age, _ := s.Arguments[key].(string)
		for unit, seconds := range ageUnits {
			if n, err := strconv.ParseInt(strings.TrimSuffix(age, unit), 10, 32); err == nil {
				return n * seconds
			}
		}
		return s.limit(key)
	}
	for _, key := range []string{"x-max-age", rmqtopology.ArgMaxLengthBytes} {
		if retention(to, key) < retention(from, key) {
			return []Risk{{
				Kind: Deletes, Fix: "Raise " + rmqtopology.PolicyKey(key),
				Problem: fmt.Sprintf("a lower %s may delete the oldest messages of stream %q", rmqtopology.PolicyKey(key), q.Name),
			}}
		}
	}
	return nil
}
