package rmqtopology

import "slices"

// RabbitMQ applies one policy and one operator policy to a queue: those with the highest priority. If several have that
// priority, they tie. The winner then depends on the broker's database, and not on the order of the API's list.

// Report names the policies that the broker applies to a queue. RabbitMQ 3 omits the operator policy.
type Report struct{ Policy, OperatorPolicy string }

// MayTie reports whether two of a vhost's policies could tie on some queue.
func MayTie(policies []Policy) bool {
	type rank struct {
		isOperator bool
		priority   int
	}

	// Each queue has at most one policy of its own, so two of those never tie.
	hasOwn, hasShared := map[rank]bool{}, map[rank]bool{}
	for _, p := range policies {
		r := rank{p.Operator, p.Priority}
		isOwn := p.ownerQueue != ""
		if hasShared[r] || hasOwn[r] && !isOwn {
			return true
		}

		hasOwn[r] = hasOwn[r] || isOwn
		hasShared[r] = !isOwn
	}
	return false
}

// WithReports returns a live policy that knows the broker's report for each queue, by the queue's name.
func (p Policy) WithReports(reports map[string]Report) Policy {
	p.reports = reports
	return p
}

// Policies returns the policy and the operator policy that apply to the queue. livePolicy names the policy that the
// broker reports, or is "". Other policies whose match is unknown are left out: see [Queue.PossibleEffects].
//
// If the broker's report does not decide a tie, the result has the first of [Queue.Contenders].
func (q Queue) Policies(policies []Policy, livePolicy string) []Policy {
	var out []Policy
	for _, isOperator := range []bool{false, true} {
		if contenders := q.Contenders(policies, livePolicy, isOperator); len(contenders) > 0 {
			out = append(out, contenders[0])
		}
	}
	return out
}

// Contenders returns the policies, or the operator policies, of which one applies to the queue. There are several if
// they tie, and the broker cannot tell the winner: for a queue or a policy that is only planned, or in a file.
func (q Queue) Contenders(policies []Policy, livePolicy string, isOperator bool) []Policy {
	isLive := func(p Policy) bool { return !isOperator && livePolicy != "" && p.Name == livePolicy }

	var highest []Policy
	for i := range policies {
		p := &policies[i]
		if p.Operator != isOperator {
			continue
		}
		if matches, _ := p.matches(q); !matches && !isLive(*p) {
			continue
		}

		switch {
		case len(highest) == 0 || p.Priority > highest[0].Priority:
			highest = []Policy{*p}
		case p.Priority == highest[0].Priority:
			highest = append(highest, *p)
		}
	}
	if len(highest) < 2 {
		return highest
	}

	if winner := q.reportedWinner(highest, isLive); winner >= 0 {
		return highest[winner : winner+1]
	}
	return highest
}

// reportedWinner returns the index of the tied policy that the broker applies, or -1.
func (q Queue) reportedWinner(tied []Policy, isLive func(Policy) bool) int {
	hasReports := func(p Policy) bool { return p.reports != nil }
	if !slices.ContainsFunc(tied, hasReports) {
		return slices.IndexFunc(tied, isLive)
	}

	// A policy without reports is only planned, and its write decides the tie anew.
	if slices.ContainsFunc(tied, func(p Policy) bool { return !hasReports(p) }) {
		return -1
	}

	// These reports are current, while livePolicy may come from the statistics.
	return slices.IndexFunc(tied, func(p Policy) bool {
		if p.Operator {
			return p.reports[q.Name].OperatorPolicy == p.Name
		}
		return p.reports[q.Name].Policy == p.Name
	})
}

// Winning returns the policies if one of the contenders wins its tie.
func Winning(policies, contenders []Policy, winner Policy) []Policy {
	return slices.DeleteFunc(slices.Clone(policies), func(p Policy) bool {
		return !p.Is(winner) && slices.ContainsFunc(contenders, p.Is)
	})
}

// Is reports whether two values stand for the same policy of a vhost.
func (p Policy) Is(other Policy) bool { return p.Name == other.Name && p.Operator == other.Operator }
