package admin

import "context"

// exactInPlans is how many queues of a vhost a plan asks for over AMQP at most: each takes a round trip.
const exactInPlans = 100

// Held are those of the queues that hold messages, and those of which nobody knows. A plan refuses on its word, so that a queue which
// was drained just now is not among them: late counts are compared with new ones, which take some seconds. Over AMQP it finds messages
// that no count has yet.
func (v *View) Held(ctx context.Context, vhost string, queues []string) (held []Depth, err error) {
	depths, err := v.Depths(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}
	at := v.vhosts.get(vhost)
	var ready map[string]amqpDepth
	if at.exact.take(len(queues)) {
		if ready, err = v.c.exactDepths(ctx, vhost, queues); err != nil {
			return nil, err
		}
	}
	var late []string
	for _, d := range depths {
		if n := ready[d.Queue].messages; n > 0 {
			d.setReady(n)
		} else if d.Known && d.Total > 0 {
			list, _, err := at.counts.get(ctx, everything)
			if err != nil {
				return nil, err
			}
			if !list[d.Queue].exact() {
				late = append(late, d.Queue)
				continue
			}
		}
		if d.Exists && !(depth{Depth: d}).empty() {
			held = append(held, d)
		}
	}
	counted, err := v.c.countedSince(ctx, vhost, late)
	for _, d := range counted {
		if d.Exists && !d.empty() {
			held = append(held, d.Depth)
		}
	}
	return held, err
}
