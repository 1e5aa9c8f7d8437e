package rabbitmq_test

import (
	"context"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A consumer that receives nothing checks its node. On a healthy broker, that costs no session and no delivery.
func TestAQuietConsumerKeepsItsSession(t *testing.T) {
	t.Parallel()
	const backlog = 200
	release := make(chan struct{})
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.Redelivered {
			t.Errorf("%s was redelivered", m.ID)
		}
		if m.ID == "waits" {
			return waitLong
		}
		<-release
		return redeliver.Ack()
	}
	inOrder := redeliver.Config{Sequence: &redeliver.Sequence{Key: redeliver.KeyFromRoutingKey}}
	empty, waiting, busy := newWorld(t), newWorld(t), newWorld(t)
	classic, ordered := newWorld(t, onClassic), newWorld(t, sequenced)
	waiting.publish("waits")
	busy.publish(ids(backlog)...)
	ordered.publish(ids(backlog)...)
	consumers := map[string]*live{
		"empty": empty.consume(redeliver.Config{}, handle), "waiting": waiting.consume(redeliver.Config{}, handle),
		"busy": busy.consume(redeliver.Config{}, handle), "classic": classic.consume(redeliver.Config{}, handle),
		"active": ordered.consume(inOrder, handle), "standby": ordered.consume(inOrder, handle),
	}
	time.Sleep(35 * time.Second) // three checks
	if stats := consumers["busy"].Stats(); stats.Delivered != redeliver.DefaultWorkers {
		t.Errorf("a consumer without a free worker got further messages: %+v", stats)
	}
	close(release)
	for _, w := range []*world{empty, waiting, classic} {
		w.publish("late")
	}
	for name, acks := range map[string]int{"empty": 1, "waiting": 1, "classic": 1, "busy": backlog, "active": backlog} {
		consumers[name].await(redeliver.EventAcked, acks)
	}
	for name, l := range consumers {
		if stats := l.Stats(); stats.SessionsLost > 0 || name == "standby" && stats.Delivered > 0 {
			t.Errorf("%s: %+v\n%s", name, stats, l.log)
		}
	}
}
