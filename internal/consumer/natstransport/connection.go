package natstransport

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// inspectEvery is how often a session reads the live state of its queue, and how long it waits for the answer.
	inspectEvery = 5 * time.Second
	// redialEvery is the pause before a session dials again.
	redialEvery = 250 * time.Millisecond
)

var errLostTail = errors.New("the stream has lost its newest messages; set sync_interval or replicas to prevent that")

// attach makes conn the session's connection, and sends what has waited for one. The inbox is new, so the server drops
// the pull requests of the last connection. s.leases is locked.
func (s *session) attach(conn *natsapi.Share) error {
	s.conn, s.inbox = conn, conn.Inbox
	if _, err := conn.Subscribe(s.inbox+".c.*", s.onConfirmation); err != nil {
		return err
	}
	if !s.stopped {
		pulls, err := conn.Subscribe(s.inbox+kindPull+"*", s.onPulled)
		if err != nil {
			return err
		}
		pulls.SetClosedHandler(func(string) { s.change(func() { s.drained = s.stopped }) })
		s.pulls = pulls
	}
	for _, subject := range s.b.subjects(conn) {
		conn.OnDenied(subject, func(err error) { s.kill(&consumer.LostError{Reason: consumer.LostAccess, Err: err}) })
	}
	s.outage.Store(nil)
	s.b.refusal.Store(nil)
	s.pulling = pulling{}
	for l := range s.leases.All() {
		l.Own.asked = time.Time{}
	}
	now := time.Now()
	s.renew(now)
	s.resubmit(now)
	s.pull()
	return nil
}

// send publishes a message, and reports whether the connection took it. reply may be empty. s.leases is locked.
func (s *session) send(subject, reply string, body []byte) bool {
	if !s.connected() {
		return false
	}
	err := s.conn.PublishMsg(&nats.Msg{Subject: subject, Reply: reply, Data: body})
	if err != nil {
		s.conn.Close()
	}
	return err == nil
}

// watch follows the queue's live state, and replaces a lost connection.
func (s *session) watch() {
	for {
		select {
		case <-time.After(inspectEvery):
			if _, err := s.inspect(s.conn); err != nil && s.alive.Err() == nil {
				s.b.failed.Add(1)
			}
		case <-s.conn.Closed():
			s.reconnect(cmp.Or(s.conn.LastError(), nats.ErrConnectionClosed))
		case <-s.alive.Done():
			return
		}
	}
}

// inspect reads the queue's live state. It ends the session if the queue is gone, recreated or unsafe.
func (s *session) inspect(conn *natsapi.Share) (*live, error) {
	ctx, cancel := context.WithTimeout(s.alive, inspectEvery) // a cluster without a leader may not answer
	defer cancel()
	state, err := s.b.inspect(ctx, conn)
	_, unsafe := errors.AsType[settingsError](err)
	switch {
	case s.alive.Err() != nil:
	case natsapi.IsMissing(err):
		s.kill(&consumer.LostError{Reason: consumer.LostQueueDeleted, Err: err})
	case unsafe:
		s.kill(&consumer.LostError{Reason: consumer.LostSettings, Err: err})
	case err != nil:
	case !state.created.Equal(s.b.live.Load().created):
		s.kill(&consumer.LostError{Reason: consumer.LostDetached})
	default:
		s.b.live.Store(state)
	}
	return state, cmp.Or(context.Cause(s.alive), err)
}

// reconnect dials until the session has a connection again. It ends the session if the server refuses the user, or if
// no lease and no settlement is left to save.
func (s *session) reconnect(err error) {
	for attempt := 0; err != nil; attempt++ {
		kind, cause := kindOf(err), err
		refused := errors.Is(kind, redeliver.ErrCredentials) || errors.Is(kind, redeliver.ErrPermission)
		s.change(func() {
			s.outage.Store(&cause)
			if refused || s.b.inFlight.Load() == 0 && len(s.unconfirmed) == 0 {
				s.kill(&consumer.LostError{Reason: consumer.LostConnection, Err: cause})
			}
		})
		if s.alive.Err() != nil {
			return
		}
		if attempt <= 1 { // why the connection ended, and why there is no new one
			s.b.log.Warn("no connection; handlers continue while their leases last", "error", err)
		}
		if err = sleep.For(s.alive, redialEvery); err == nil {
			err = s.redial()
		}
	}
	s.b.failed.Add(1)
	s.b.log.Info("reconnected")
}

// redial attaches a new connection, if a sequence still means the same message as on the last one.
func (s *session) redial() error {
	conn, err := s.b.cfg.dial(s.alive, forSessions)
	if err != nil {
		return err
	}
	state, err := s.inspect(conn)
	if err == nil {
		s.change(func() {
			if state.lostTail(s.newest) {
				s.kill(&consumer.LostError{Reason: consumer.LostConnection, Err: errLostTail})
			}
			if err = context.Cause(s.alive); err == nil {
				err = s.attach(conn)
			}
		})
	}
	if err != nil {
		conn.Close()
	}
	return err
}

// lostTail reports whether the stream has lost a message that it had delivered, and so reuses its sequence. It misses a
// loss if the stream has both kept older messages and grown past that sequence again.
func (l *live) lostTail(r receipt) bool {
	sequence, stored, s := uint64(max(0, r.sequence)), time.Unix(0, r.stored), l.stream
	return s.LastSeq < sequence || s.Msgs > 0 && s.FirstSeq <= sequence && s.FirstTime.After(stored)
}

// awaitConnection waits while the session has no connection. It fails if the session ends first.
func (s *session) awaitConnection() error {
	s.leases.Lock()
	defer s.leases.Unlock()
	if s.await(context.Background(), s.connected); !s.connected() {
		return redeliver.ErrLeaseLost
	}
	return nil
}

func (s *session) connected() bool { return s.outage.Load() == nil }
