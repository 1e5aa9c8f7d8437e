package natsapi

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Share is one user's part of a connection. It has its own subscriptions and its own inbox prefix, because permissions
// keep the replies of topics apart.
type Share struct {
	*Conn
	// Inbox is unique, and begins the subjects of all its subscriptions. INBOX.r.* is taken.
	Inbox string

	prefix  string
	whole   *Conn
	release func() (last bool)
	status  chan nats.Status
	closed  chan struct{}
	closing sync.Once

	mu            sync.Mutex
	subscriptions []*nats.Subscription
	// replies are awaited, by their subjects. requests counts all.
	replies  map[string]chan<- *nats.Msg
	requests uint64
}

// Share adds a user to a connection that does not reconnect. The share calls release when it closes or cannot open.
// An inbox prefix in the connection's options overrides prefix.
func (c *Conn) Share(prefix string, release func() (last bool)) (*Share, error) {
	s := &Share{
		prefix: cmp.Or(c.Opts.InboxPrefix, prefix, "_INBOX"), whole: c, release: release,
		status: c.StatusChanged(nats.CLOSED), closed: make(chan struct{}), replies: map[string]chan<- *nats.Msg{},
	}
	s.Inbox = s.prefix + "." + strings.TrimPrefix(nats.NewInbox(), nats.InboxPrefix)
	s.Conn = &Conn{Conn: c.Conn, Domain: c.Domain, watches: map[*watch]struct{}{}, request: s.ask}
	c.mu.Lock()
	c.shares[s] = struct{}{}
	c.mu.Unlock()
	go func() {
		<-s.status
		s.Close()
	}()
	if _, err := s.Subscribe(s.Inbox+".r.*", s.onReply); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// denyShares passes on a permission violation. A refused subscription concerns only the share that made it.
func (c *Conn) denyShares(subject string, err *PermissionError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.shares {
		if !err.Subscribe {
			s.deny(err)
		} else if strings.HasPrefix(subject, s.Inbox) {
			s.deny(&PermissionError{Subject: s.prefix + ".>", Subscribe: true})
		}
	}
}

// Subscribe subscribes until the share closes. Its buffer has no limit, so the caller bounds what it asks for.
func (s *Share) Subscribe(subject string, handle nats.MsgHandler) (*nats.Subscription, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.IsClosed() {
		return nil, nats.ErrConnectionClosed
	}
	sub, err := s.whole.Subscribe(subject, handle)
	if err != nil {
		return nil, err
	}
	s.subscriptions = append(s.subscriptions, sub)
	return sub, sub.SetPendingLimits(-1, -1)
}

// PublishMsg publishes, unless the share is closed.
func (s *Share) PublishMsg(msg *nats.Msg) error {
	select {
	case <-s.closed:
		return nats.ErrConnectionClosed
	default:
	}
	err := s.whole.PublishMsg(msg)
	if _, broken := errors.AsType[net.Error](err); broken { // a part of it may have been written
		s.whole.Close()
	}
	return err
}

func (s *Share) ask(ctx context.Context, msg *nats.Msg) (*nats.Msg, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	reply := make(chan *nats.Msg, 1)
	s.mu.Lock()
	s.requests++
	subject := s.Inbox + ".r." + strconv.FormatUint(s.requests, 36)
	s.replies[subject] = reply
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.replies, subject)
	}()
	err := s.PublishMsg(&nats.Msg{Subject: msg.Subject, Reply: subject, Header: msg.Header, Data: msg.Data})
	if err != nil {
		return nil, err
	}
	select {
	case m := <-reply:
		if len(m.Data) == 0 && m.Header.Get(natstopology.HeaderStatus) == "503" {
			return nil, nats.ErrNoResponders
		}
		return m, nil
	case <-s.closed:
		return nil, nats.ErrConnectionClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *Share) onReply(m *nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.replies[m.Subject] <- m:
	default: // it is late, or not the first
	}
}

// Closed is closed with the share, which also closes with its connection.
func (s *Share) Closed() <-chan struct{} { return s.closed }

// IsClosed reports whether the share or its connection is closed.
func (s *Share) IsClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return s.whole.IsClosed()
	}
}

// Close ends the share's requests and subscriptions. The last share closes the connection.
func (s *Share) Close() {
	s.closing.Do(func() {
		last := s.release()
		close(s.closed)
		s.whole.mu.Lock()
		delete(s.whole.shares, s)
		s.whole.mu.Unlock()
		s.RemoveStatusListener(s.status)
		if last {
			s.whole.Close()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, sub := range s.subscriptions {
			_ = sub.Unsubscribe() // it may have ended already
		}
	})
}
