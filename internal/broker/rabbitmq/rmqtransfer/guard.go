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

// ErrUnchecked refuses a run (one move, scan or purge) that cannot check for message loss, such as a scan that cannot
// read the delivery limit.
var ErrUnchecked = errors.New("needs the management API, which failed")

// maxFullScanDepth is the depth up to which a scan reads a whole quorum queue, whatever Options.Limit is. Such a queue
// puts requeued messages behind those that were requeued earlier, so only a complete scan keeps their order.
const maxFullScanDepth = 10_000

// guard keeps one run of a [Queue] from losing messages, and reports its side effects.
type guard struct {
	Queue
	acceptLoss bool
	// isStale says that the run has waited for an alarm since its checks.
	isStale bool
	// foundEarlier is the source's depth before such a wait, or 0. Later messages stay.
	foundEarlier int
	// version is the RabbitMQ version. sourceSettings come from the broker if hasLiveSettings is set, and otherwise
	// from the manifest (the topic's expected topology).
	version         string
	sourceSettings  rmqtopology.Deliveries
	hasLiveSettings bool
	priorities
	// countedQueues are target queues that may drop messages before a run can stop. They are counted again afterwards.
	countedQueues []countedQueue
	// uncheckedSettings describes the target's settings that could drop messages, but cannot be checked over AMQP.
	uncheckedSettings string
	// hasAMQP10Clients is true if the vhost has a client of AMQP 1.0, and hasAMQP10Message if a selected message is
	// known to come from such a client.
	hasAMQP10Clients, hasAMQP10Message bool
}

// check prepares a run, or refuses it with an error that lists every risk. A risk is an error that describes how
// messages could be lost.
func (g *guard) check(ctx context.Context, m *mover) error {
	r, isScan := &m.report, (m.opts.DryRun || m.opts.Filter != nil) && !m.opts.IsUnfiltered
	f := g.vhostInfo(ctx, m.source, isScan && !g.acceptLoss && r.Found > 0)
	r.Unacked = f.countUnacked(ctx, g.source, r.Consumers)
	migration := f.describeMigration(ctx, g.source.Name)
	if migration != "" {
		m.warn("%s.", migration)
	}
	if r.Found+r.Consumers == 0 {
		return g.confirmEmpty(ctx, m, f, migration != "")
	} else if r.Found == 0 {
		return nil
	}
	settingsErr := g.readSource(ctx, f)
	if err := g.chooseReading(m.source); err != nil {
		return err
	}
	if m.opts.DryRun && !m.opts.hasTarget() && g.isQuorumSource() && r.Found <= maxFullScanDepth {
		m.opts.Limit = 0
	}
	if f.api != nil && m.opts.hasTarget() {
		listCtx, cancel := context.WithTimeout(ctx, optionalTimeout)
		g.hasAMQP10Clients = f.api.HasAMQP10Clients(listCtx, f.vhost)
		cancel()
	}
	var risks []error
	if isScan && settingsErr != nil {
		// Include the cause as text only, so that callers do not match it and add misleading advice.
		risks = append(risks, fmt.Errorf("queue %q %w: a scan can count as a delivery, and a quorum queue drops "+
			"messages at its delivery limit. Checking that limit %w: %s",
			g.source.Name, rmqtopology.ErrMayLose, ErrUnchecked,
			settingsErr.Error()))
	}
	// Check the source's delivery limit, unless the run deletes every message anyway.
	if !m.opts.Discard || m.opts.Own != nil || m.opts.Filter != nil {
		risks = append(risks, g.checkSource(ctx, m, migration != ""))
		g.expectUnseenLimit(ctx, m, migration != "")
	}
	if g.foundEarlier > 0 {
		r.Found = min(r.Found, g.foundEarlier)
	}
	risks = append(risks, g.checkTarget(ctx, f, m)...)
	switch {
	case ctx.Err() != nil:
		return interruptedError(ctx)
	case g.isStale:
		return errStale
	case g.acceptLoss:
		return nil
	default:
		return JoinRisks(risks)
	}
}

func (g *guard) readSource(ctx context.Context, f vhostInfo) (err error) {
	g.version, _ = f.source.conn.Properties["version"].(string)
	g.sourceSettings, g.hasLiveSettings, err = f.queueSettings(ctx, g.source)
	g.priorities = prioritiesOf(g.sourceSettings, g.version)
	return err
}

func (g *guard) isQuorumSource() bool { return g.sourceSettings.Queue.Type == rmqtopology.Quorum }

// checkSource handles a source queue whose delivery limit could drop requeued messages. It makes the run republish such
// messages to the back of the queue instead. It returns the risk if that is impossible.
func (g *guard) checkSource(ctx context.Context, m *mover, isMigrating bool) error {
	risk := g.sourceSettings.Check(g.version)
	if risk == nil {
		return nil
	}
	limit, _ := g.sourceSettings.Limit(g.version)
	m.limitTracker = &deliveryLimitTracker{limit: limit, nackIsDelivery: !rmqtopology.AtLeast(g.version, "4.3")}
	if limit == 0 {
		return risk
	} else if g.isHold { // see checkHoldLimit
		return nil
	}
	if obstacle := g.copyObstacle(ctx, m, isMigrating); obstacle != "" {
		return fmt.Errorf("messages cannot be copied to the back of their queue, because %s; so %w", obstacle, risk)
	}
	m.limitTracker.canCopy = true
	return nil
}

const (
	obstacleRoute      = "the queue dead-letters by each message's routing key, which a copy loses"
	obstaclePermission = `the user lacks write permission on exchange "amq.default"`
)

// copyObstacle says why a message cannot be copied to the back of the source, or returns "".
func (g *guard) copyObstacle(ctx context.Context, m *mover, isMigrating bool) string {
	if obstacle := g.queueObstacle(m, isMigrating); obstacle != "" {
		return obstacle
	}
	if err := m.probeExchange(ctx, ""); errors.Is(err, amqp.ErrForbidden) {
		return obstaclePermission
	} else if err != nil {
		return "a test message failed: " + err.Error()
	}
	return ""
}

// queueObstacle is the part of [guard.copyObstacle] that follows from the source's settings.
func (g *guard) queueObstacle(m *mover, isMigrating bool) string {
	switch c := g.sourceSettings.Queue.Capacity(g.sourceSettings.Policies); {
	case isMigrating:
		return "the queue is being migrated"
	case g.sourceSettings.CopyLosesRoute():
		return obstacleRoute
	case c.Bytes != rmqtopology.Unlimited:
		return "a copy could exceed its " + rmqtopology.ArgMaxLengthBytes
	// A queue that was full rejects publishes until its depth is 20% below the limit.
	case c.RejectsWhenFull && int64(m.report.Found) >= c.Messages-c.Messages/5:
		return "the queue is nearly full, and could reject a copy"
	default:
		return ""
	}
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
