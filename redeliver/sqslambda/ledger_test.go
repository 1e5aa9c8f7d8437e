package sqslambda_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const groups = 40

// idOf names message i. Its predecessor in its group is message i - groups.
func idOf(i int) string { return fmt.Sprintf("g%02d/%05d", i%groups, i) }

// ledger has the outcomes that each message was given, by id.
type ledger struct {
	mu      sync.Mutex
	answers map[string][]string
	calls   int
}

func (l *ledger) gave(id string, words ...string) bool {
	return slices.ContainsFunc(l.answers[id], func(word string) bool { return slices.Contains(words, word) })
}

// TestLedger runs real function processes through the runtime API, under the role's policy, with random outcomes and
// killed invocations. Every id ends where its handler sent it.
func TestLedger(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		options []option
		partial bool
	}{
		"standard, mapping without reports": {nil, false},
		"standard, partial responses":       {nil, true},
		"FIFO, mapping without reports":     {[]option{fifo}, false},
		"redrive, partial responses":        {[]option{redriving}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, endpoint := onFaux(t, append(tc.options, func(s *sqstopology.Spec) {
				s.VisibilityTimeout = 5 * time.Second
				s.Retry = topology.RetryPolicy{MaxRetries: 25, Delays: []time.Duration{time.Second}}
			})...)
			p.reports = tc.partial
			runLedger(t, p, endpoint, testtier.Size(200, 2000))
		})
	}
}

func runLedger(t *testing.T, p *topic, endpoint string, n int) {
	t.Helper()
	predecessor := map[string]string{}
	for i := range n {
		if p.publish(idOf(i)); i >= groups && p.doc.Sequence != nil {
			predecessor[idOf(i)] = idOf(i - groups)
		}
	}
	l, random := &ledger{answers: map[string][]string{}}, testtier.Rand(t)
	words := append(slices.Repeat([]string{"ok"}, 14), "retry", "retry", "defer", "panic", "reject", "park")
	answer := func(id string) string {
		l.mu.Lock()
		defer l.mu.Unlock()
		if before, ok := predecessor[id]; ok && !l.gave(before, "ok", "reject", "park") {
			t.Errorf("%s overtook %s, which got %q", id, before, l.answers[before])
		}
		word := words[random.IntN(len(words))]
		if l.gave(id, "reject") { // under redrive, each process has to reject it
			word = "reject"
		}
		if l.calls++; l.calls%35 == 0 && l.calls <= n {
			word = "crash"
		} else if l.calls == 5 {
			word = "hang"
		}
		l.answers[id] = append(l.answers[id], word)
		return word
	}

	var pollers sync.WaitGroup
	var kills atomic.Int64
	giveUp := time.Now().Add(3 * time.Minute)
	for range 3 {
		s := newSandbox(p, endpoint, p.reports, answer)
		pollers.Go(func() {
			for !t.Failed() && p.depth(p.role, p.doc.WorkQueue) > 0 {
				batch, err := receive(t.Context(), p.role, p.doc.WorkQueue.URL, 1)
				if err != nil || time.Now().After(giveUp) {
					t.Errorf("the work queue is not empty; the last receive returned the error %v", err)
				} else if len(batch) > 0 && s.invoke(batch) {
					kills.Add(1)
				}
			}
			s.stop()
		})
	}
	pollers.Wait()

	dead, parked := p.bodies(p.doc.DeadLetter.ManifestQueue), p.bodies(p.doc.Parked.ManifestQueue)
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range n {
		switch id := idOf(i); {
		case !dead[id] && !parked[id] && !l.gave(id, "ok"):
			t.Errorf("%s is lost after %q", id, l.answers[id])
		case dead[id] && !l.gave(id, "reject", "park"), parked[id] && !l.gave(id, "park"):
			t.Errorf("%s was dead-lettered or parked after %q", id, l.answers[id])
		}
	}
	if kills.Load() == 0 || len(dead) == 0 {
		t.Error("the run had no kill or no dead letter")
	}
	t.Logf("%d messages, %d calls, %d kills, %d dead letters, %d parked",
		n, l.calls, kills.Load(), len(dead), len(parked))
}

func (p *topic) depth(client *sqs.Client, queue topology.ManifestQueue) int {
	out, err := client.GetQueueAttributes(p.t.Context(), &sqs.GetQueueAttributesInput{
		QueueUrl: &queue.URL, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
	})
	if err != nil {
		p.t.Error(err)
		return 0
	}
	visible, inFlight, delayed := sqstopology.Attributes(out.Attributes).Messages()
	return visible + inFlight + delayed
}

// bodies empties a queue.
func (p *topic) bodies(queue topology.ManifestQueue) map[string]bool {
	found := map[string]bool{}
	for p.depth(p.admin, queue) > 0 {
		for _, m := range must(receive(p.t.Context(), p.admin, queue.URL, 1))(p.t) {
			found[*m.Body] = true
			in := &sqs.DeleteMessageInput{QueueUrl: &queue.URL, ReceiptHandle: m.ReceiptHandle}
			must(p.admin.DeleteMessage(p.t.Context(), in))(p.t)
		}
	}
	return found
}
