package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestWhatALostDeliveryKeeps(t *testing.T) {
	t.Parallel()
	const wait = 10 * time.Minute

	// The message has failed with the retry count 1, and its retry waits.
	for name, tt := range map[string]struct {
		after       time.Duration
		losses      int
		count       int64
		wantRetries int
		keepsWait   bool
	}{
		"one loss":                       {losses: 1, count: 2, wantRetries: 2, keepsWait: true},
		"a loss that counted twice":      {losses: 1, count: 3, wantRetries: 2, keepsWait: true},
		"losses while it was in transit": {losses: 4, count: 5, wantRetries: 2, keepsWait: true},
		"a loss that was not counted":    {losses: 1, count: 1, wantRetries: 2, keepsWait: true},
		"another instance has tried it":  {after: wait, losses: 1, count: 3, wantRetries: 3},
		"other instances have tried it":  {losses: 1, count: 5, wantRetries: 4},
		"the delivery limit wins":        {losses: 18, count: 19, wantRetries: 9, keepsWait: true},
		"a replay of the same message":   {losses: 1, count: 0, wantRetries: 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPolicy(t, nil, redeliver.Config{})
			p.NativeLimit = 20
			in := &intake{policy: &p}
			deliver := func(sessionNumber int, count int64) *task {
				d := &task{session: &session{number: sessionNumber}}
				d.Message = message("a")
				d.Message.Redelivered = true
				d.Count = count
				d.setRetries(p.RetryCount(&d.Delivery))
				return d
			}

			now := time.Now()
			retry := Action{Fate: FateRetried, Verb: VerbRequeue, RetryCount: 2, Hold: wait, Delay: wait}
			in.recordLoss(deliver(1, 1), retry, now.Add(wait), now)

			returned := deliver(1+tt.losses, tt.count)
			in.applyAbsence(returned, now.Add(tt.after))
			if keepsWait := returned.Due.Equal(now.Add(wait)); returned.retries() != tt.wantRetries ||
				keepsWait != tt.keepsWait {
				t.Errorf("the retry count is %d, and it keeps its wait: %t", returned.retries(), keepsWait)
			}
		})
	}
}

func TestAbsencesExpireOnlyWhileMessagesCanReturn(t *testing.T) {
	t.Parallel()
	lostAt := time.Now()
	reconnectedAt := lostAt.Add(2 * absenceGrace)

	var s absences
	for key := range uint64(2) {
		s.add(key, absence{cause: leftByLoss, leftAt: lostAt.UnixNano()}, lostAt)
	}
	s.connectedAt = reconnectedAt

	if s.take(0, reconnectedAt.Add(time.Second)).cause != leftByLoss {
		t.Error("a record has expired while the broker was away")
	}
	if s.take(1, reconnectedAt.Add(2*absenceGrace)).cause != 0 || s.records != nil {
		t.Error("the record of a message that went elsewhere is kept")
	}
}
