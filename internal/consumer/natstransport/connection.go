package natstransport

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// inspectInterval is how often a session reads the live state of its queue, and how long it waits for the answer.
	inspectInterval = 5 * time.Second
	// redialDelay is the pause before a session dials again.
	redialDelay = 250 * time.Millisecond
	// moveTimeout bounds the wait for the deliveries in transit on a connection that is replaced.
	moveTimeout = 5 * time.Second
)

var errLostTail = errors.New("the stream has lost its newest messages; set sync_interval or replicas to prevent that")

// attach makes conn the session's connection, and sends the pending heartbeats (in-progress acks), acks, naks and pull
// requests. The inbox is new, so the server drops the pull requests of the last connection. s.leases is locked.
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
		s.pullSub = pulls
	}
	for _, subject := range s.b.subjects(conn) {
		conn.OnDenied(subject, func(err error) { s.endLifetime(&consumer.LostError{Reason: consumer.LostAccess, Err: err}) })
	}
	s.outage.Store(nil)
	s.b.pullRefusal.Store(nil)
	s.pullState = pullState{}
	for l := range s.leases.All() {
		l.Data.heartbeatSentAt = time.Time{}
	}
	now := time.Now()
	s.renew(now)
	s.resubmit(now)
	s.pull()
	return nil
}

// send publishes a message, and reports whether the connection took it. reply may be empty. s.leases is locked.
func (s *session) send(subject, reply string, body []byte) bool {
	if !s.isConnected() {
		return false
	}
	err := s.conn.PublishMsg(&nats.Msg{Subject: subject, Reply: reply, Data: body})
	if err != nil {
		s.conn.Close()
	}
	return err == nil
}

// watch follows the queue's live state, and replaces a connection that is lost or about to expire.
func (s *session) watch() {
	for {
		select {
		case <-time.After(inspectInterval):
			if _, err := s.inspect(s.conn); err != nil && s.lifetime.Err() == nil {
				s.b.requestsFailed.Add(1)
			}
		case <-s.conn.Renewal(redialDelay):
			s.move()
		case <-s.conn.Closed():
			s.reconnect(cmp.Or(s.conn.LastError(), nats.ErrConnectionClosed))
		case <-s.lifetime.Done():
			return
		}
	}
}

// inspect reads the queue's live state. It ends the session if the queue is gone, recreated or unsafe.
func (s *session) inspect(conn *natsapi.Share) (*liveState, error) {
	ctx, cancel := context.WithTimeout(s.lifetime, inspectInterval) // a cluster without a leader may not answer
	defer cancel()
	state, err := s.b.inspect(ctx, conn)
	_, isUnsafe := errors.AsType[settingsError](err)
	if !natsapi.IsMissing(err) {
		s.missingSince = time.Time{}
	} else if s.missingSince.IsZero() {
		s.missingSince = time.Now()
	}
	switch {
	case s.lifetime.Err() != nil:
	// A restarting server of a cluster answers "not found" until it has recovered its replica.
	case natsapi.IsMissing(err) && (!conn.HasPeers() || time.Since(s.missingSince) >= inspectInterval):
		s.endLifetime(&consumer.LostError{Reason: consumer.LostQueueDeleted, Err: err})
	case isUnsafe:
		s.endLifetime(&consumer.LostError{Reason: consumer.LostSettings, Err: err})
	case err != nil:
	case !state.createdAt.Equal(s.b.state.Load().createdAt):
		s.endLifetime(&consumer.LostError{Reason: consumer.LostDetached})
	default:
		s.b.state.Store(state)
	}
	return state, cmp.Or(context.Cause(s.lifetime), err)
}

// reconnect dials until the session has a connection again. It ends the session if the server refuses a permission. It
// also ends the session if it has no unsettled delivery and no unconfirmed ack or nak, because a new session then loses
// nothing. Refused credentials do not end it, because the next dial may have new ones.
func (s *session) reconnect(err error) {
	for attempt := 0; err != nil; attempt++ {
		kind, cause := kindOf(err), err
		isRefused := errors.Is(kind, redeliver.ErrPermission)
		s.change(func() {
			s.outage.Store(&cause)
			if isRefused || s.b.inFlight.Load() == 0 && len(s.unconfirmed) == 0 {
				s.endLifetime(&consumer.LostError{Reason: consumer.LostConnection, Err: cause})
			}
		})
		if s.lifetime.Err() != nil {
			return
		}
		if attempt <= 1 { // log why the connection ended, and why the first redial failed
			s.b.log.Warn("no connection; handlers continue while their leases last", "error", err)
		}
		if err = sleep.For(s.lifetime, redialDelay); err == nil {
			err = s.redial()
		}
	}
	s.b.requestsFailed.Add(1)
	s.b.log.Info("reconnected")
}

// redial attaches a new connection, if a stream sequence still means the same message as on the previous connection.
func (s *session) redial() error {
	conn, err := s.b.cfg.dial(s.lifetime, sessionsPerConn)
	if err != nil {
		return err
	}
	state, err := s.inspect(conn)
	if err == nil {
		s.change(func() {
			if state.hasLostTail(s.newestReceipt) {
				s.endLifetime(&consumer.LostError{Reason: consumer.LostConnection, Err: errLostTail})
			}
			if err = context.Cause(s.lifetime); err == nil {
				err = s.attach(conn)
			}
		})
	}
	if err != nil {
		conn.Close()
	}
	return err
}

// move replaces a connection before its login expires. The server would close it with deliveries in transit, and count
// them. If the new connection fails, the session keeps the old one.
func (s *session) move() {
	conn, err := s.b.cfg.dial(s.lifetime, sessionsPerConn)
	if err != nil {
		return
	}
	unused := conn
	defer func() { unused.Close() }()
	if _, err := s.inspect(conn); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.lifetime, moveTimeout)
	defer cancel()
	s.change(func() {
		_ = s.endPulls(ctx) // it fails if the subscription has ended
		s.await(ctx, func() bool { return !s.pullSub.IsValid() })
		if s.lifetime.Err() == nil && !s.conn.IsClosed() { // a lost connection needs the checks of redial
			unused = s.conn
			if s.attach(conn) != nil {
				conn.Close()
			}
		}
	})
}

// hasLostTail reports whether the stream has lost a message that it had delivered, and so reuses its sequence. It
// misses a loss if the stream has both kept older messages and grown past that sequence again.
func (l *liveState) hasLostTail(r receipt) bool {
	sequence, storedAt, s := uint64(max(0, r.sequence)), time.Unix(0, r.storedAt), l.stream
	return s.LastSeq < sequence || s.Msgs > 0 && s.FirstSeq <= sequence && s.FirstTime.After(storedAt)
}

// awaitConnection waits while the session has no connection. It fails if the session ends first.
func (s *session) awaitConnection() error {
	s.leases.Lock()
	defer s.leases.Unlock()
	s.await(context.Background(), s.isConnected)
	if !s.isConnected() {
		return redeliver.ErrLeaseLost
	}
	return nil
}

func (s *session) isConnected() bool { return s.outage.Load() == nil }
