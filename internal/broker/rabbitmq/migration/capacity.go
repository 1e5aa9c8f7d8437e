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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// capacityTimeout is how long a migration waits for free capacity in a full queue. The consumers that the deletion of
// the old queue cancelled have resubscribed by then.
const capacityTimeout = time.Minute

// checkLength refuses a new length limit that the stored messages exceed.
func (m *run) checkLength(ctx context.Context, live rmqadmin.LiveQueue) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if err != nil {
		return err
	}
	oldCapacity, newCapacity := m.oldQueue(argumentsOf(live)).Capacity(policies), m.Queue.PlannedCapacity(policies)
	newCapacity.Bytes = rmqtopology.Unlimited // see checkBytes
	if !newCapacity.MayFallShortOf(oldCapacity) {
		return nil
	}
	depths, total, err := m.depths(ctx)
	if reason := newCapacity.Shortfall(oldCapacity, total); err == nil && reason != "" {
		return refusef("%s, and %s: let consumers drain it first, or set a higher limit%s",
			depths, reason, m.describePolicyLimits(policies))
	}
	return err
}

// checkFull refuses a full queue: one more message would keep the migration from ending.
func (m *run) checkFull(ctx context.Context) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	capacity := m.Queue.PlannedCapacity(policies)
	if err != nil || m.Discard || !m.mustWaitForCapacity(capacity) {
		return err
	}
	depths, err := m.reader.Depths(ctx, m.VHost, []string{m.oldName()})
	if err == nil && depths[0].Ready >= capacity.Messages {
		return refusef("with %s = %d it is full and cannot take messages published during the migration: remove messages from it first, "+
			"or set a higher limit%s",
			rmqtopology.ArgMaxLength, capacity.Messages, m.describePolicyLimits(policies))
	}
	return err
}

// checkBytes refuses a backlog that is near the limit in bytes at which the new queue drops messages. Counting bytes
// takes seconds, in which publishers can fill the queue.
func (m *run) checkBytes(ctx context.Context) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	c := m.Queue.PlannedCapacity(policies)
	if err != nil || c.Bytes == rmqtopology.Unlimited || c.RejectsWhenFull || m.AllowOverflow {
		return err
	}
	read := m.Client.View().Backlog
	// In a rename, also count the unacked messages that wait for a retry. The new queue has no consumers yet, so they
	// fill it too.
	if m.From != "" {
		read = m.Client.View().NonEmptyQueues
	}
	backlog, err := read(ctx, m.VHost, []string{m.oldName()})
	if len(backlog) == 0 {
		return err
	}
	if d, err := m.estimateDemand(ctx, true); err != nil || fitsWithMargin(d.bytes, c.Bytes) {
		return err
	}
	return refusef("with %s = %d%s %w: drain it first, or set %s = \"reject-publish\"",
		rmqtopology.ArgMaxLengthBytes, c.Bytes, m.describePolicyLimits(policies), ErrMayOverflow, rmqtopology.ArgOverflow)
}

// ErrMayOverflow is a refusal that [Options.AllowOverflow] lifts.
var ErrMayOverflow = errors.New("the queue drops its oldest messages if it exceeds that limit during the migration")

// describePolicyLimits names the policies that set limits, or returns "".
func (m *run) describePolicyLimits(policies []rmqtopology.Policy) (text string) {
	for _, e := range m.Queue.PlannedLimits(policies) {
		text += fmt.Sprintf(" (%s = %s comes from %s)", e.Key, e.Effective, e.Policy)
	}
	return text
}

// mustWaitForCapacity reports whether moved messages must wait for free capacity.
func (m *run) mustWaitForCapacity(c rmqtopology.Capacity) bool {
	return c.Messages != rmqtopology.Unlimited && (c.RejectsWhenFull || !m.AllowOverflow)
}

// readCapacity notes the limits of the queue that messages move to.
func (m *run) readCapacity(ctx context.Context, q rmqtopology.Queue) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	m.capacity = q.Capacity(policies)
	return err
}

// awaitMessageCapacity waits until the target has capacity, and returns how many messages fit; 0 means all. A full
// queue that drops its oldest messages still confirms new ones, so the free capacity is computed from its depth.
func (m *run) awaitMessageCapacity(ctx context.Context, from string) (int, error) {
	if from == m.Queue.Name || !m.mustWaitForCapacity(m.capacity) {
		return 0, nil
	}
	for start := time.Now(); ; {
		ready, err := m.countReady(ctx, m.Queue.Name)
		if err != nil || ready < m.capacity.Messages {
			return int(min(m.capacity.Messages-ready, math.MaxInt32)), err
		}
		remaining, err := m.countReady(ctx, from)
		if err != nil || remaining == 0 {
			return 1, err
		}
		if err := m.waitForCapacity(ctx, from, remaining, start); err != nil {
			return 0, err
		}
	}
}

// awaitByteCapacity waits until the target has capacity, and returns how many bytes to move; 0 means all. It returns
// half of the free bytes, because publishers fill the queue too and measuring it again takes seconds.
func (m *run) awaitByteCapacity(ctx context.Context, from string) (int64, error) {
	c := m.capacity
	if from == m.Queue.Name || c.Bytes == rmqtopology.Unlimited || c.RejectsWhenFull || m.AllowOverflow {
		return 0, nil
	}
	for start := time.Now(); ; {
		ready, err := m.countReady(ctx, m.Queue.Name)
		if err != nil {
			return 0, err
		}
		var usedBytes int64
		if ready > 0 {
			if usedBytes, err = m.Client.ReadyBytes(ctx, m.VHost, m.Queue.Name); err != nil {
				return 0, err
			}
		}
		if usedBytes < c.Bytes {
			return (c.Bytes - usedBytes + 1) / 2, nil
		}
		remaining, err := m.countReady(ctx, from)
		if err != nil || remaining == 0 {
			return 1, err
		}
		if err := m.waitForCapacity(ctx, from, remaining, start); err != nil {
			return 0, err
		}
	}
}

// waitForCapacity pauses once. It fails if the queue has been full for too long.
func (m *run) waitForCapacity(ctx context.Context, from string, remaining int64, start time.Time) error {
	fullErr := &FullError{Queue: m.Queue.Name, Migrating: from, Capacity: m.capacity, Left: remaining}
	m.reportProgress(Progress{Left: int(remaining), Waiting: fullErr.Error()})
	if err := sleep.For(ctx, movePause); err != nil || time.Since(start) > capacityTimeout {
		return errors.Join(fullErr, err)
	}
	return nil
}

// FullError says that messages cannot be moved because their target, Queue, is full. The field Migrating names the
// queue in which they wait, and Left is their number.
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

// depths counts the messages in the queue and in the temporary queue (in a rename, the old queue).
func (m *run) depths(ctx context.Context) (text string, total int64, err error) {
	names := []string{m.Queue.Name, m.names.TempQueue.Name}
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
		total += d.Total
		if d.Total > 0 {
			texts = append(texts, d.String())
		}
	}
	return strings.Join(texts, ", "), total, nil
}

// countReady counts a queue's ready messages.
func (m *run) countReady(ctx context.Context, queue string) (int64, error) {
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
		return 0, fmt.Errorf("counting the messages in queue %q: %w", queue, amqp.FormatReply(err))
	}
	return int64(q.Messages), nil
}
