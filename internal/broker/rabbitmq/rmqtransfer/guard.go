package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ErrUnchecked is the risk of a scan that cannot read the queue's delivery limit.
var ErrUnchecked = errors.New("needs the management API, which failed")

// scanAllUpTo is the depth up to which a scan reads a whole quorum queue, whatever its limit. Such a queue puts requeued
// messages behind those that were requeued earlier, so only a complete scan keeps their order.
const scanAllUpTo = 10_000

// guard keeps one run of a [Queue] from losing messages, and reports its side effects.
type guard struct {
	Queue
	acceptLoss bool
	// version is the broker's. deliveries are the source's settings, which are the manifest's unless live is set.
	version    string
	deliveries rmqtopology.Deliveries
	live       bool
	// counted are the queues that may drop messages before a run can stop.
	counted []countedQueue
	// unseen describes the target's settings that could drop messages, but cannot be checked over AMQP.
	unseen string
}

// check prepares a run, or refuses it with every risk.
func (g *guard) check(ctx context.Context, m *mover) error {
	r, scans := &m.report, m.o.DryRun || m.o.Filter != nil
	f := g.facts(ctx, m.source, scans && !g.acceptLoss && r.Found > 0)
	r.Unacked = f.unacked(ctx, g.source, r.Consumers)
	migration := f.migration(ctx, g.source.Name)
	if migration != "" {
		m.warn("%s.", migration)
	}
	if r.Found == 0 {
		return nil
	}
	var unchecked error
	g.version, _ = m.source.conn.Properties["version"].(string)
	g.deliveries, g.live, unchecked = f.deliveries(ctx, g.source)
	if m.o.DryRun && !m.o.hasTarget() && g.quorum() && r.Found <= scanAllUpTo {
		m.o.Limit = 0
	}
	var risks []error
	if scans && unchecked != nil {
		risks = append(risks, fmt.Errorf("scanning queue %q %w: a scan can count as a delivery, and a quorum queue drops "+
			"messages at its delivery limit. Checking that limit %w: %s",
			g.source.Name, rmqtopology.ErrMayLose, ErrUnchecked,
			unchecked.Error())) // not wrapped: advice for the cause would mislead
	}
	if !m.o.Discard || m.o.Own != nil || m.o.Filter != nil { // otherwise every message is to be deleted
		risks = append(risks, g.checkSource(ctx, m, migration != ""))
	}
	risks = append(risks, g.checkTarget(ctx, f, m)...)
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx)
	case g.acceptLoss:
		return nil
	default:
		return JoinRisks(risks)
	}
}

func (g *guard) quorum() bool { return g.deliveries.Queue.Type == rmqtopology.Quorum }

// checkSource makes a run copy the messages that a requeue could drop. It returns the risk if that is impossible.
func (g *guard) checkSource(ctx context.Context, m *mover, migrating bool) error {
	risk := g.deliveries.Check(g.version)
	if risk == nil {
		return nil
	}
	limit, _ := g.deliveries.Limit(g.version)
	m.low = &lowLimit{limit: limit, requeueCounts: !rmqtopology.AtLeast(g.version, "4.3")}
	var obstacle string
	switch c := g.deliveries.Queue.Capacity(g.deliveries.Policies); {
	case limit == 0:
		return risk
	case migrating:
		obstacle = "the queue is being migrated"
	case g.deliveries.DeadLetters() && g.deliveries.Setting(rmqtopology.ArgDeadLetterKey) == nil:
		obstacle = "the queue dead-letters by each message's routing key, which a copy loses"
	case c.Bytes != rmqtopology.Unlimited:
		obstacle = "a copy could exceed its " + rmqtopology.ArgMaxLengthBytes
	case c.Refuses && int64(m.report.Found) >= c.Messages-c.Messages/5: // a full queue rejects until it is 20% below
		obstacle = "the queue is nearly full, and could reject a copy"
	default:
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		err := m.publisher.Probe(limited, "")
		m.low.copies = err == nil
		if m.low.copies {
			return nil
		}
		obstacle = "a test message failed: " + err.Error()
		if errors.Is(err, amqp.ErrForbidden) {
			obstacle = `the user lacks write permission on exchange "amq.default"`
		}
	}
	return fmt.Errorf("messages cannot be copied to the back of their queue, because %s; so %w", obstacle, risk)
}

// JoinRisks makes one error of all risks that are not nil.
func JoinRisks(risks []error) error {
	risks = slices.DeleteFunc(risks, func(risk error) bool { return risk == nil })
	if len(risks) < 2 {
		return errors.Join(risks...)
	}
	return riskList(risks)
}

type riskList []error //nolint:errname // named as a list, which is its main role

func (l riskList) Unwrap() []error { return l }

func (l riskList) Error() string {
	texts := make([]string, len(l))
	for i, risk := range l {
		texts[i] = fmt.Sprintf("(%d) %v", i+1, risk)
	}
	return fmt.Sprintf("there are %d risks: %s", len(l), strings.Join(texts, ". "))
}
