package batching_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// poisoned fails a whole batch if it has a poison message. failedAlone has the messages that failed in a batch of one.
type poisoned struct {
	isPoison    func(n int) bool
	err         error
	failedAlone map[int]bool
}

func (p *poisoned) handle(ctx context.Context, batch items) (outcomes, error) {
	if !slices.ContainsFunc(batch, func(item redeliver.Item[int]) bool { return p.isPoison(item.Value) }) {
		return ackAll(ctx, batch)
	}
	if len(batch) == 1 {
		p.failedAlone[batch[0].Value] = true
	}
	return nil, p.err
}

func TestSplittingStopsIfNoPartSucceeds(t *testing.T) {
	t.Parallel()
	for size, maxCalls := range map[int]int{100: 100, 1000: 30} {
		w := start(t, redelivertest.Topic{}, sized(size), 1000, func(context.Context, items) (outcomes, error) {
			return nil, errSink
		})
		w.Advance(time.Second)
		if s := w.Stats(); len(w.sizes) > maxCalls || s.Retried != 1000 {
			t.Errorf("batches of %d: %d calls, %+v", size, len(w.sizes), s)
		}
	}
}

func TestOnlyAMessageThatFailedAloneIsDeadLettered(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		for _, err := range []error{errSink, fmt.Errorf("%w: %w", redeliver.ErrPermanent, errSink)} {
			p := &poisoned{func(n int) bool { return n != 41 }, err, map[int]bool{}}
			w := start(t, topic, sized(100), 100, p.handle)
			w.Finish()
			if s := w.Stats(); s.Acked != 1 || len(w.Dead()) != 99 || len(p.failedAlone) != 99 {
				t.Errorf("%v: %d failed alone, %+v", err, len(p.failedAlone), s)
			}
		}
	})
}

func TestAnOldMessageFailsAloneBeforeItIsGivenUp(t *testing.T) {
	t.Parallel()
	p := &poisoned{func(n int) bool { return n != 41 }, errSink, map[int]bool{}}
	w := start(t, redelivertest.Topic{Broker: "kafka", GiveUpAfter: 30 * time.Second}, sized(50), 50, p.handle)
	w.Finish()
	if s := w.Stats(); s.Acked != 1 || s.TooOld != 49 || len(p.failedAlone) != 49 {
		t.Errorf("%d failed alone, %+v", len(p.failedAlone), s)
	}
}

func TestManyPoisonMessagesCostTheOthersNoRetry(t *testing.T) {
	t.Parallel()
	for name, isPoison := range map[string]func(int) bool{
		"every tenth":      func(n int) bool { return n%10 == 0 },
		"every second":     func(n int) bool { return n%2 == 0 },
		"the first half":   func(n int) bool { return n < 100 },
		"all but the last": func(n int) bool { return n < 199 },
	} {
		cfg, poison := sized(200), 0
		for n := range 200 {
			if isPoison(n) {
				poison++
			}
		}

		// The items of a batch are in no particular order, so their places in the first call decide which are poison.
		places := map[int]int{}
		p := &poisoned{func(n int) bool { return isPoison(places[n]) }, errSink, map[int]bool{}}
		w := start(t, redelivertest.Topic{}, cfg, 200, func(ctx context.Context, batch items) (outcomes, error) {
			if len(places) == 0 {
				for place, item := range batch {
					places[item.Value] = place
				}
			}
			return p.handle(ctx, batch)
		})
		if s := w.Stats(); int(s.Acked) != 200-poison || int(s.Retried) != poison {
			t.Errorf("%s: %+v", name, s)
		}
	}
}
