package consumersearch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// KeyHeader has the ordering key of a message in a [ClusterScenario].
const KeyHeader = "search-key"

const (
	// Work resumes within resumeWithin after a node has left, and health stops saying ok within noticeWithin (C10).
	resumeWithin, noticeWithin = time.Minute, 30 * time.Second
	// publishEvery is the pause between two messages of a publisher. A longer wait than stallAfter is a stall.
	publishEvery, stallAfter = 100 * ms, 3 * time.Second
	// steadyFor is how long work must flow before the node returns, and after it has.
	steadyFor = 8 * time.Second
	// quietFor is how long a quiet topic is idle before its node leaves.
	quietFor = 35 * time.Second
)

// sentMessage is the record of one message. A time is zero until its event.
type sentMessage struct {
	key   string
	isOwn bool
	// offeredAt is the end of the publisher's previous confirm, so it also covers publishes that failed.
	offeredAt, confirmedAt, firstCallAt, ackedAt time.Time
}

// clusterRun is a [ClusterScenario] in progress.
type clusterRun struct {
	ClusterScenario
	ClusterTopic
	t         *testing.T
	consumers []Consumer

	mu                 sync.Mutex
	messages           []*sentMessage
	leftAt, returnedAt time.Time
	lastCallAt         time.Time
	violations         map[string]string
}

func (r *clusterRun) play() {
	t := r.t
	ctx, stop := context.WithCancel(t.Context())
	traffic, stopTraffic := context.WithCancel(ctx)
	var consumers, publishers sync.WaitGroup
	defer func() {
		stop()
		publishers.Wait()
		consumers.Wait()
	}()
	for i := range r.Instances {
		log := slog.New(slog.NewTextHandler(t.Output(), nil)).With("instance", i)
		c, err := r.Open(ctx, redeliver.Config{Logger: log, OnEvent: r.onEvent}, r)
		testkit.Must(t, err)
		r.consumers = append(r.consumers, c)
		consumers.Go(func() {
			if err := c.Run(ctx); err != nil || ctx.Err() == nil {
				t.Errorf("Run ended: %v", err)
			}
		})
	}
	own, err := r.OpenPublisher(ctx)
	testkit.Must(t, err)
	defer own.Close()
	defer stopTraffic()
	startTraffic := func() {
		publishers.Go(func() { r.publish(traffic, own, true) })
		publishers.Go(func() { r.publish(traffic, r.Other, false) })
	}
	if r.Quiet {
		time.Sleep(quietFor)
	} else {
		startTraffic()
		r.await("the start", func() bool { return r.flowsSince(time.Time{}, stallAfter) })
	}
	r.mark(&r.leftAt)
	testkit.Must(t, r.Leave())
	if r.Quiet {
		time.Sleep(stallAfter)
		startTraffic()
	}
	r.await("the fault", func() bool {
		return r.flowsSince(r.leftAt, steadyFor) || time.Since(r.leftAt) > max(resumeWithin, r.BrokerWait)+2*steadyFor
	})
	r.mark(&r.returnedAt)
	testkit.Must(t, r.Return())
	rejoinedAt := time.Now()
	r.await("the return", func() bool { return r.flowsSince(rejoinedAt, steadyFor) })
	stopTraffic()
	publishers.Wait()
	r.await("C1: the last ack", func() bool {
		return !slices.ContainsFunc(r.messages, func(m *sentMessage) bool {
			return !m.confirmedAt.IsZero() && m.ackedAt.IsZero()
		})
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if consuming, publishing := r.resumedAfter(); consuming > max(resumeWithin, r.BrokerWait) ||
		publishing > max(resumeWithin, r.PublishWait) {
		r.violate("C10: work did not follow the majority", "consuming took %s, publishing %s", consuming, publishing)
	}
}

func (r *clusterRun) mark(at *time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*at = time.Now()
}

// await judges health until isDone, which it calls with r.mu held, or for three minutes.
func (r *clusterRun) await(what string, isDone func() bool) {
	for start := time.Now(); ; time.Sleep(250 * ms) {
		now := time.Now()
		isOK := slices.ContainsFunc(r.consumers, func(c Consumer) bool { return c.Health().Status == redeliver.HealthOK })
		r.mu.Lock()
		if isOK && now.Sub(r.lastCallAt) > noticeWithin && slices.ContainsFunc(r.messages, func(m *sentMessage) bool {
			return m.firstCallAt.IsZero() && !m.confirmedAt.IsZero() && now.Sub(m.confirmedAt) > stallAfter
		}) && now.Sub(r.leftAt) > noticeWithin {
			r.violate("C10: health is ok while nothing is handled", "for %s", now.Sub(r.lastCallAt))
		}
		done := isDone()
		if !done && now.Sub(start) > 3*time.Minute {
			done = true
			r.violate(what+": messages are lost or stuck", "%d were sent", len(r.messages))
		}
		r.mu.Unlock()
		if done {
			return
		}
	}
}

// flowsSince reports whether the last period has had no stall, and began after a time. r.mu is held.
func (r *clusterRun) flowsSince(since time.Time, period time.Duration) bool {
	now, from := time.Now(), time.Now().Add(-period)
	began, isRecent := map[bool]bool{}, map[bool]bool{}
	for _, m := range r.messages {
		if m.confirmedAt.IsZero() {
			continue
		}
		if m.firstCallAt.IsZero() && now.Sub(m.confirmedAt) > stallAfter {
			return false
		}
		began[m.isOwn] = began[m.isOwn] || m.offeredAt.After(since) && m.confirmedAt.Before(from)
		isRecent[m.isOwn] = now.Sub(m.confirmedAt) < stallAfter
		if m.confirmedAt.After(from) && m.confirmedAt.Sub(m.offeredAt) > stallAfter {
			return false
		}
	}
	return began[true] && began[false] && isRecent[true] && isRecent[false]
}

// resumedAfter returns the time from the fault to the end of the last stall that began before the node's return. It is
// zero if nothing stalled.
func (r *clusterRun) resumedAfter() (consuming, publishing time.Duration) {
	for _, m := range r.messages {
		if m.confirmedAt.IsZero() || m.offeredAt.After(r.returnedAt.Add(-stallAfter)) {
			continue
		}
		if m.isOwn && m.confirmedAt.Sub(m.offeredAt) > stallAfter {
			publishing = max(publishing, m.confirmedAt.Sub(r.leftAt))
		}
		// A message can be handled long before its confirm. Nothing follows it until then, so that is a stall too.
		if wait := max(m.firstCallAt.Sub(m.offeredAt), m.confirmedAt.Sub(m.offeredAt)); !m.isOwn && wait > stallAfter {
			consuming = max(consuming, m.offeredAt.Add(wait).Sub(r.leftAt))
		}
	}
	return consuming, publishing
}

// publish sends one message at a time until ctx ends.
func (r *clusterRun) publish(ctx context.Context, p redeliver.Publisher, isOwn bool) {
	offeredAt, pause := time.Now(), publishEvery
	if r.BrokerWait > resumeWithin {
		pause *= 4 // the time to handle minutes of backlog would otherwise count as the broker's wait
	}
	for n := 0; sleep.For(ctx, pause) == nil; n++ {
		m := &sentMessage{key: fmt.Sprint(isOwn, "-", n%7), isOwn: isOwn, offeredAt: offeredAt}
		r.mu.Lock()
		out := redeliver.Outgoing{Body: []byte(strconv.Itoa(len(r.messages))), Headers: map[string]any{KeyHeader: m.key}}
		r.messages = append(r.messages, m)
		r.mu.Unlock()
		if r.Sequenced {
			out.OrderingKey = m.key
		}
		if err := p.Publish(ctx, out); err == nil {
			r.mark(&m.confirmedAt)
			offeredAt = time.Now()
		} else if ctx.Err() == nil {
			r.t.Logf("publishing (the service's own: %t): %v", isOwn, err)
		}
	}
}

// Handle implements redeliver.Handler. Every 25th message fails once.
func (r *clusterRun) Handle(_ context.Context, message *redeliver.Message) redeliver.Outcome {
	time.Sleep(20 * ms)
	index, _ := strconv.Atoi(string(message.Body))
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.messages[index]
	r.lastCallAt = time.Now()
	if r.Sequenced && !m.confirmedAt.IsZero() {
		r.judgeOrder(index)
	}
	if m.firstCallAt.IsZero() {
		m.firstCallAt = r.lastCallAt
		if index%25 == 24 {
			return redeliver.Retry(errFailed)
		}
	}
	m.ackedAt = r.lastCallAt
	return redeliver.Ack()
}

// judgeOrder checks a call against the later messages of its key. A message whose ack was lost may repeat when the
// consumer changes nodes, but not when the node returns. r.mu is held.
func (r *clusterRun) judgeOrder(index int) {
	m := r.messages[index]
	for _, later := range r.messages[index+1:] {
		switch {
		case later.key != m.key || later.ackedAt.IsZero():
		case m.ackedAt.IsZero():
			r.violate("M2: a message was overtaken", "message %d", index)
		case r.Fault == Frozen && m.isOwn && m.confirmedAt.Sub(m.offeredAt) > stallAfter:
			// The publisher has sent it again, and the thawed node routes the first copy (docs/guarantees.md).
		case !r.returnedAt.IsZero() && later.confirmedAt.Sub(m.confirmedAt) > steadyFor:
			r.violate("M2: the node's return repeated an old message after newer ones", "message %d", index)
		}
	}
}

func (r *clusterRun) onEvent(e redeliver.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Kind == redeliver.EventDisconnected && r.leftAt.IsZero() {
		r.violate("a consumer reconnected to a healthy cluster", "%v", e.Err)
	}
}
