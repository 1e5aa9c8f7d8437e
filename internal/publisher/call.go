package publisher

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// window is how many messages of one call may be in flight or waiting to be resent.
	window = 1000
	// pauseFirst and pauseMax bound the pause before a resend. It doubles, and jitter takes off up to half.
	pauseFirst = 100 * time.Millisecond
	pauseMax   = 2 * time.Second
)

var (
	errPredecessor  = errors.New("an earlier message with the same OrderingKey failed; publish that one first")
	errRetryTimeout = errors.New("no message was confirmed within RetryTimeout")
)

// entry is one message of a call.
type entry struct {
	out *redeliver.Outgoing
	id  string
	// next is the following message with the same ordering key.
	next *entry

	msg   *redeliver.Message // nil before the first attempt and after the last
	route topology.Destination
	end   func(error) // nil without telemetry

	inFlight, finished bool
	unconfirmed        bool  // an attempt may have reached the broker
	err                error // of the last attempt
}

type result struct {
	entry *entry
	err   error
}

// call is one call of Publish. Only the caller's goroutine touches it; the transport reports through results.
type call struct {
	p            *Publisher
	entries      []entry
	ready, retry []*entry
	inFlight     int
	// results can buffer a result for every message in flight, so the transport never blocks on it.
	results chan result
}

func newCall(p *Publisher, msgs []redeliver.Outgoing) *call {
	c := &call{p: p, entries: make([]entry, len(msgs)), results: make(chan result, min(len(msgs), window))}
	last := map[string]*entry{}
	for i := range msgs {
		e, key := &c.entries[i], msgs[i].OrderingKey
		if e.out, e.id = &msgs[i], msgs[i].ID; e.id == "" {
			e.id = rand.Text()
		}
		if previous := last[key]; previous != nil {
			previous.next = e
		} else {
			c.ready = append(c.ready, e)
		}
		if key != "" {
			last[key] = e
		}
	}
	return c
}

// run sends the messages. It returns the reason why any of them are unfinished.
func (c *call) run(ctx context.Context) error {
	var (
		resend   <-chan time.Time
		gaveUp   error
		pause    = pauseFirst
		progress = time.Now()
	)
	for {
		for gaveUp == nil && len(c.ready) > 0 && c.inFlight+len(c.retry) < window && ctx.Err() == nil {
			c.sendNext(ctx)
		}
		switch {
		case c.inFlight == 0 && gaveUp != nil:
			return gaveUp
		case c.inFlight+len(c.ready)+len(c.retry) == 0:
			return errPredecessor
		}
		select {
		case <-ctx.Done():
			for len(c.results) > 0 {
				c.record(<-c.results)
			}
			return ctx.Err()
		case <-resend:
			c.ready, c.retry, resend = append(c.retry, c.ready...), nil, nil
		case r := <-c.results:
			switch temporary := c.record(r); {
			case r.err == nil:
				progress, pause = time.Now(), pauseFirst
			case !temporary:
			case time.Since(progress) >= c.p.cfg.RetryTimeout:
				gaveUp = errRetryTimeout
			case resend == nil:
				resend, pause = time.After(pause/2+mathrand.N(pause/2)), min(2*pause, pauseMax) //nolint:gosec // jitter is no secret
			}
		}
	}
}

func (c *call) sendNext(ctx context.Context) {
	e := c.ready[0]
	c.ready = c.ready[1:]
	if e.msg == nil {
		if err := c.p.prepare(ctx, e); err != nil {
			e.finish(err)
			return
		}
	}
	e.inFlight = true
	c.inFlight++
	c.p.transport.Send(e.msg, e.route, func(err error) {
		c.p.observe(err) // also after the call has returned
		c.results <- result{e, err}
	})
}

// record takes the result of an attempt, and reports whether it is a temporary failure.
func (c *call) record(r result) (temporary bool) {
	e := r.entry
	e.inFlight, e.err = false, r.err
	c.inFlight--
	e.unconfirmed = e.unconfirmed || errors.Is(r.err, redeliver.ErrUnconfirmed)
	if _, temporary = errors.AsType[TemporaryError](r.err); temporary {
		c.retry = append(c.retry, e)
		return true
	}
	e.finish(r.err)
	if r.err == nil && e.next != nil {
		c.ready = append(c.ready, e.next)
	}
	return false
}

// finish sets the final result.
func (e *entry) finish(err error) {
	if err != nil && (e.unconfirmed || e.inFlight) && !errors.Is(err, redeliver.ErrUnconfirmed) {
		err = fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, err)
	}
	e.finished, e.err, e.msg = true, err, nil
	if e.end != nil {
		e.end(err)
	}
}

// report fails the unfinished messages for the given reason, and returns the call's error.
func (c *call) report(reason error) error {
	var failed []redeliver.PublishFailure
	for i := range c.entries {
		e := &c.entries[i]
		switch {
		case e.finished:
		case e.err != nil:
			e.finish(fmt.Errorf("%w; the last attempt failed: %w", reason, e.err))
		case e.inFlight:
			e.finish(reason)
		default:
			e.finish(fmt.Errorf("not sent: %w", reason))
		}
		if e.err != nil {
			failed = append(failed, redeliver.PublishFailure{Index: i, ID: e.id, Err: e.err})
		}
	}
	if failed == nil {
		return nil
	}
	return &redeliver.PublishError{Topic: c.p.manifest.Topic, Failed: failed}
}
