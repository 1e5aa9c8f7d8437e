package interop_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// failure is the error of every failed attempt.
const failure = "card declined"

// library is one library on one broker.
type library struct {
	broker func(*testing.T) broker
	// resources is the Terraform configuration. It uses local.topic and has an output "manifest".
	resources string
	// program is the command line of a program that follows the protocol in doc.go.
	program []string
	// delays are the shortest waits between the attempts of a failing message, which gets one attempt more than that.
	delays []time.Duration
	// summary is a part of the error or the cause in "dlq summary": failure, if the library records the error.
	// If it is empty, the summary must show neither.
	summary string
	// flags are passed to "dlq summary" and "dlq replay".
	flags []string
	// alternating is the number of attempts if the library and our consumer take turns: when the library starts, and
	// when ours does. It is zero if they share no count header.
	alternating [2]int
	// publish replaces our publisher, if the library cannot read its messages.
	publish func(w *workspace, id string)
}

// check proves that a library works on our topology.
func check(t *testing.T, l library) {
	t.Helper()
	w := apply(t, l.broker(t), l.resources)
	if l.publish == nil {
		l.publish = (*workspace).publish
	}

	// The second round shows that a replay restarts the schedule.
	program := w.startProgram(l.program)
	l.publish(w, "failing")
	for range 2 {
		l.failOnSchedule(w, program, "failing")
		g := l.deadLetter(w, program).Groups[0]
		t.Logf("dlq summary: %+v", g)
		if !strings.Contains(g.Cause+" "+g.Example, l.summary) || l.summary == "" && g.Cause+g.Example != "" {
			t.Errorf("dlq summary shows the cause %q and the error %q, want %q", g.Cause, g.Example, l.summary)
		}
		l.replay(w)
	}
	w.expect(program, "failing")
	program.answer(success)
	l.publish(w, "healthy")
	w.expect(program, "healthy")
	if s := w.summary(l.flags...); s.Matched != 0 {
		t.Errorf("the dead-letter queue is not empty after the replay: %+v", s)
	}
	program.answer(success)

	w.terraform("plan", "-detailed-exitcode")
	w.redeliver("verify", "manifest.json")
	program.stop()

	for first, want := range l.alternating {
		if want != 0 {
			t.Run([]string{"library first", "ours first"}[first], func(t *testing.T) {
				if got := l.alternate(apply(t, l.broker(t), l.resources), first); got != want {
					t.Errorf("the message got %d attempts, want %d", got, want)
				}
			})
		}
	}
}

// expect waits for an attempt at a message.
func (w *workspace) expect(c *consumer, id string) {
	w.t.Helper()
	select {
	case got, running := <-c.attempts:
		if got != id {
			w.t.Fatalf("the handler got %q, want %q; the consumer is running: %t", got, id, running)
		}
	case <-time.After(patience):
		w.t.Fatalf("the handler did not get %q", id)
	}
}

// failOnSchedule fails every attempt at a message. A wait is measured from before the handler fails, so a slow machine
// can only lengthen it.
func (l library) failOnSchedule(w *workspace, c *consumer, id string) {
	w.t.Helper()
	const rounding = 5 * time.Millisecond // Brokers and libraries count whole milliseconds.
	w.expect(c, id)
	for retry, delay := range l.delays {
		failed := time.Now()
		c.answer(failure)
		w.expect(c, id)
		waited := time.Since(failed)
		w.t.Logf("retry %d came after %s", retry+1, waited)
		if waited < delay-rounding {
			w.t.Errorf("retry %d came before its delay of %s", retry+1, delay)
		}
	}
	c.answer(failure)
}

// outcome waits until a failed message returns to the handler, or is the only dead letter.
func (l library) outcome(w *workspace, c *consumer) (s ops.Summary, retried bool) {
	w.t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		select {
		case _, running := <-c.attempts:
			if !running {
				w.t.Fatal("the program ended")
			}
			return s, true
		case <-time.After(500 * time.Millisecond):
		}
		switch s = w.summary(l.flags...); {
		case s.Matched == 1:
			return s, false
		case s.Matched > 1:
			w.t.Fatalf("one message became several dead letters: %+v", s)
		}
	}
	w.t.Fatalf("the message was neither retried nor dead-lettered: %+v", s)
	return s, false
}

// deadLetter waits for the dead letter after a message's last attempt.
func (l library) deadLetter(w *workspace, c *consumer) ops.Summary {
	w.t.Helper()
	s, retried := l.outcome(w, c)
	if retried {
		w.t.Fatalf("the message got more than %d attempts", len(l.delays)+1)
	}
	return s
}

func (l library) replay(w *workspace) {
	w.t.Helper()
	w.t.Log(w.redeliver(slices.Concat([]string{"dlq", "replay", "manifest.json"}, l.flags)...))
}

// alternate lets the library and our consumer take turns at a message, and returns its number of attempts. A consumer
// is stopped when it has settled its own attempt and the retry has reached it.
func (l library) alternate(w *workspace, first int) int {
	w.t.Helper()
	start := []func() *consumer{func() *consumer { return w.startProgram(l.program) }, w.startOurs}
	const limit = 10
	for turn := range limit {
		c := start[(first+turn)%2]()
		if turn == 0 {
			l.publish(w, "alternating")
			w.expect(c, "alternating")
		} else if _, delivered := l.outcome(w, c); !delivered {
			return turn // The consumer dead-lettered the message without an attempt.
		}
		c.answer(failure)
		_, retried := l.outcome(w, c)
		if !retried {
			return turn + 1
		}
		if w.unsettled != nil {
			testkit.WaitFor(w.t, func() (bool, string) {
				return w.unsettled(w.manifest) <= 1, "the consumer has not settled its attempt"
			})
		}
		c.stop()
	}
	return limit
}
