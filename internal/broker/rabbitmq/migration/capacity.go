package migration

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// capacityWait is how long a run waits for a full queue. Cancelled consumers have resubscribed by then.
const capacityWait = time.Minute

// checkLength refuses a new length limit that the stored messages exceed.
func (m *run) checkLength(ctx context.Context, live rmqadmin.LiveQueue) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if err != nil {
		return err
	}
	before, after := m.oldQueue(argumentsOf(live)).Capacity(policies), m.Queue.PlannedCapacity(policies)
	after.Bytes = rmqtopology.Unlimited // see checkBytes
	if !after.Below(before) {
		return nil
	}
	depths, total, err := m.depths(ctx)
	if why := after.Shortfall(before, total); err == nil && why != "" {
		return refusef("%s, and %s: let consumers drain it first, or set a higher limit%s", depths, why, m.limitedBy(policies))
	}
	return err
}

// checkFull refuses a full queue: one more message would keep the migration from ending.
func (m *run) checkFull(ctx context.Context) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	capacity := m.Queue.PlannedCapacity(policies)
	if err != nil || m.Discard || !m.waitsFor(capacity) {
		return err
	}
	depths, err := m.reader.Depths(ctx, m.VHost, []string{m.old()})
	if err == nil && depths[0].Ready >= capacity.Messages {
		return refusef("with %s = %d it is full and cannot take messages published during the migration: remove messages from it first, "+
			"or set a higher limit%s",
			rmqtopology.ArgMaxLength, capacity.Messages, m.limitedBy(policies))
	}
	return err
}

// checkBytes refuses a backlog that is near the limit in bytes at which the new queue drops messages. Counting bytes
// takes seconds, in which publishers can fill the queue.
func (m *run) checkBytes(ctx context.Context) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	c := m.Queue.PlannedCapacity(policies)
	if err != nil || c.Bytes == rmqtopology.Unlimited || c.Refuses || m.AllowOverflow {
		return err
	}
	read := m.Client.View().Backlog
	if m.From != "" { // the successor has no consumers yet, so waiting retries fill it too
		read = m.Client.View().Held
	}
	held, err := read(ctx, m.VHost, []string{m.old()})
	if len(held) == 0 {
		return err
	}
	if d, err := m.estimate(ctx, true); err != nil || fits(d.bytes, c.Bytes) {
		return err
	}
	return refusef("with %s = %d%s %w: drain it first, or set %s = \"reject-publish\"",
		rmqtopology.ArgMaxLengthBytes, c.Bytes, m.limitedBy(policies), ErrMayOverflow, rmqtopology.ArgOverflow)
}

// ErrMayOverflow is a refusal that [Options.AllowOverflow] lifts.
var ErrMayOverflow = errors.New("the queue drops its oldest messages if it exceeds that limit during the migration")

// limitedBy names the policies that set limits, or returns "".
func (m *run) limitedBy(policies []rmqtopology.Policy) (text string) {
	for _, e := range m.Queue.PlannedLimits(policies) {
		text += fmt.Sprintf(" (%s = %s comes from %s)", e.Key, e.Effective, e.Policy)
	}
	return text
}

// waitsFor reports whether moved messages must wait for free capacity.
func (m *run) waitsFor(c rmqtopology.Capacity) bool {
	return c.Messages != rmqtopology.Unlimited && (c.Refuses || !m.AllowOverflow)
}

// readCapacity notes the limits of the queue that messages move to.
func (m *run) readCapacity(ctx context.Context, q rmqtopology.Queue) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	m.capacity = q.Capacity(policies)
	return err
}

// freeMessages waits until the target has capacity, and returns how many messages fit; 0 means all. A full queue that
// drops its oldest messages still confirms new ones, so it must be counted.
func (m *run) freeMessages(ctx context.Context, from string) (int, error) {
	if from == m.Queue.Name || !m.waitsFor(m.capacity) {
		return 0, nil
	}
	for begun := time.Now(); ; {
		ready, err := m.ready(ctx, m.Queue.Name)
		if err != nil || ready < m.capacity.Messages {
			return int(min(m.capacity.Messages-ready, math.MaxInt32)), err
		}
		left, err := m.ready(ctx, m.names.Queue.Name)
		if err != nil || left == 0 {
			return 1, err
		}
		if err := m.waitForCapacity(ctx, left, begun); err != nil {
			return 0, err
		}
	}
}

// freeBytes waits until the target has capacity, and returns how many bytes to move; 0 means all. It returns half of
// what is free, because publishers use it too and the next count takes seconds.
func (m *run) freeBytes(ctx context.Context, from string) (int64, error) {
	c := m.capacity
	if from == m.Queue.Name || c.Bytes == rmqtopology.Unlimited || c.Refuses || m.AllowOverflow {
		return 0, nil
	}
	for begun := time.Now(); ; {
		ready, err := m.ready(ctx, m.Queue.Name)
		if err != nil {
			return 0, err
		}
		var used int64
		if ready > 0 {
			if used, err = m.Client.ReadyBytes(ctx, m.VHost, m.Queue.Name); err != nil {
				return 0, err
			}
		}
		if used < c.Bytes {
			return (c.Bytes - used + 1) / 2, nil
		}
		left, err := m.ready(ctx, m.names.Queue.Name)
		if err != nil || left == 0 {
			return 1, err
		}
		if err := m.waitForCapacity(ctx, left, begun); err != nil {
			return 0, err
		}
	}
}

// waitForCapacity pauses once. It fails if the queue has been full for too long.
func (m *run) waitForCapacity(ctx context.Context, left int64, begun time.Time) error {
	full := &FullError{Queue: m.Queue.Name, Migrating: m.names.Queue.Name, Capacity: m.capacity, Left: left}
	m.progress(Progress{Left: int(left), Waiting: full.Error()})
	if err := sleep.For(ctx, movePause); err != nil || time.Since(begun) > capacityWait {
		return errors.Join(full, err)
	}
	return nil
}

// FullError says that Left messages wait in the queue Migrating, because Queue is full.
type FullError struct {
	Queue, Migrating string
	Capacity         rmqtopology.Capacity
	Left             int64
}

func (e *FullError) Error() string {
	var limits []string
	if e.Capacity.Messages != rmqtopology.Unlimited {
		limits = append(limits, fmt.Sprintf("%s = %d", rmqtopology.ArgMaxLength, e.Capacity.Messages))
	}
	if e.Capacity.Bytes != rmqtopology.Unlimited {
		limits = append(limits, fmt.Sprintf("%s = %d", rmqtopology.ArgMaxLengthBytes, e.Capacity.Bytes))
	}
	return fmt.Sprintf("queue %q is full (%s), and %d messages wait in queue %q until consumers free capacity",
		e.Queue, strings.Join(limits, ", "), e.Left, e.Migrating)
}

// depths counts the messages on both sides of the switch.
func (m *run) depths(ctx context.Context) (text string, total int64, err error) {
	names := []string{m.Queue.Name, m.names.Queue.Name}
	depths, err := m.reader.Depths(ctx, m.VHost, names)
	if err != nil {
		return "", 0, err
	}
	texts := make([]string, 0, len(depths))
	for _, d := range depths {
		if !d.Exists {
			continue
		}
		if !d.Known {
			return "", 0, fmt.Errorf("the broker reports no message count for queue %q: try again when the queue has a leader", d.Queue)
		}
		if total += d.Total; d.Total > 0 {
			texts = append(texts, d.String())
		}
	}
	return strings.Join(texts, ", "), total, nil
}

// ready counts a queue's ready messages.
func (m *run) ready(ctx context.Context, queue string) (int64, error) {
	conn, err := m.broker.Dial(ctx, "")
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	ch, err := conn.Channel()
	if err != nil {
		return 0, err
	}
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return 0, fmt.Errorf("counting the messages in queue %q: %w", queue, amqp.Said(err))
	}
	return int64(q.Messages), nil
}
