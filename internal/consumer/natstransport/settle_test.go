package natstransport

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
)

// A settlement that was sent twice may be answered twice. The second answer must not confirm another settlement.
func TestReplySubjectIsReusedOnlyAfterItsLastAnswer(t *testing.T) {
	t.Parallel()
	for _, resent := range []bool{false, true} {
		s := &session{
			b: &Broker{}, leases: leases.New[int64, delivery](1), unconfirmed: map[string]settlement{}, stopped: true,
		}
		first := s.replySubject()
		s.unconfirmed[first] = settlement{isAck: true, wasResent: resent}
		if s.replySubject() == first {
			t.Errorf("%q is used twice before its answer", first)
		}
		s.onConfirmation(&nats.Msg{Subject: first})
		if reused := s.replySubject() == first; reused == resent || len(s.unconfirmed) > 0 {
			t.Errorf("resent = %t: reused = %t, and %d settlements are unconfirmed", resent, reused, len(s.unconfirmed))
		}
	}
}

// While other pulls are answered, a lost one would keep its places forever. So pulling pauses until none is open.
func TestPullingPausesToRecount(t *testing.T) {
	t.Parallel()
	begun := time.Now()
	s := &session{
		b: &Broker{}, leases: leases.New[int64, delivery](10),
		pullState: pullState{pendingMsgs: 1, lastPullAt: begun, exactAt: begun.Add(-3 * pullExpires)},
	}
	if s.pullAgain(begun); s.pendingMsgs != 1 {
		t.Errorf("%d messages are asked for", s.pendingMsgs)
	}
}

// An ack that had to be resent may have met an election, which drops the acks around it too.
func TestOnlyAPromptAnswerConfirmsOtherAcks(t *testing.T) {
	t.Parallel()
	for resent, left := range map[bool]int{false: 0, true: 2} {
		s := &session{b: &Broker{}, leases: leases.New[int64, delivery](1), stopped: true}
		s.unconfirmed = map[string]settlement{"a": {isAck: true}, "b": {isAck: true}, "c": {isAck: true, wasResent: resent}}
		s.group = confirmGroup{leadReply: "c", earlierReplies: []string{"a", "b"}}
		if s.onConfirmation(&nats.Msg{Subject: "c"}); len(s.unconfirmed) != left {
			t.Errorf("resent = %t: %d acks are unconfirmed, want %d", resent, len(s.unconfirmed), left)
		}
	}
}
