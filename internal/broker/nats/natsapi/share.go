package natsapi

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Share is the handle of one consumer or publisher on a shared connection. It has its own subscriptions and its own
// inbox prefix, because NATS permissions grant each topic a separate prefix for its replies.
type Share struct {
	*Conn
	// Inbox is unique, and begins the subjects of all the share's subscriptions. INBOX.r.* is reserved for replies to
	// requests.
	Inbox string

	prefix    string
	parent    *Conn
	release   func() (isLast bool)
	status    chan nats.Status
	closed    chan struct{}
	closeOnce sync.Once
	// expectedBytes is the share's last argument to [Share.Expect].
	expectedBytes atomic.Int64
	// These belong to [Share.Watch].
	hasProgressed atomic.Bool
	probeErr      atomic.Pointer[error]

	mu            sync.Mutex
	subscriptions []*nats.Subscription
	// replies has the channel of each pending request, by reply subject. requestCount numbers these subjects.
	replies      map[string]chan<- *nats.Msg
	requestCount uint64
}

// Share returns a new handle on a connection that does not reconnect. The share calls release when it closes or cannot
// open. An inbox prefix in the connection's options overrides prefix.
func (c *Conn) Share(prefix string, release func() (isLast bool)) (*Share, error) {
	s := &Share{
		prefix: cmp.Or(c.Opts.InboxPrefix, prefix, "_INBOX"), parent: c, release: release,
		status: c.StatusChanged(nats.CLOSED), closed: make(chan struct{}), replies: map[string]chan<- *nats.Msg{},
	}
	s.Inbox = s.prefix + "." + strings.TrimPrefix(nats.NewInbox(), nats.InboxPrefix)
	s.Conn = &Conn{Conn: c.Conn, Domain: c.Domain, watchers: map[*denialWatcher]struct{}{}, request: s.sendRequest}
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

// Expect notes how many bytes the share has asked the server for. It returns the sum for all shares of the connection.
func (s *Share) Expect(bytes int) (total int) {
	s.expectedBytes.Store(int64(bytes))

	s.parent.mu.Lock()
	defer s.parent.mu.Unlock()
	for other := range s.parent.shares {
		total += int(other.expectedBytes.Load())
	}
	return total
}

// notifySharesDenied passes on a permission violation. A refused subscription concerns only the share that made it.
func (c *Conn) notifySharesDenied(subject string, err *PermissionError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.shares {
		if !err.Subscribe {
			s.notifyDenied(err)
		} else if strings.HasPrefix(subject, s.Inbox) {
			s.notifyDenied(&PermissionError{Subject: s.prefix + ".>", Subscribe: true})
		}
	}
}

// Subscribe subscribes until the share closes. Its buffer has no limit, so the caller must limit the number of messages
// that it pulls.
func (s *Share) Subscribe(subject string, handle nats.MsgHandler) (*nats.Subscription, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.IsClosed() {
		return nil, nats.ErrConnectionClosed
	}
	sub, err := s.parent.Subscribe(subject, handle)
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
	err := s.parent.PublishMsg(msg)
	// Close the connection after a network error, because a part of the message may have been written.
	if _, isNetErr := errors.AsType[net.Error](err); isNetErr {
		s.parent.Close()
	}
	return err
}

const (
	// otherReplyGrace is how long a request waits for its reply after another party has replied.
	otherReplyGrace = 2 * time.Second
	// maxUnreadReplies is how many parties may reply to a request at once.
	maxUnreadReplies = 16
)

// ErrOtherReply means that [Share.SendUntil] got replies, but accepted none.
var ErrOtherReply = errors.New("a subscriber replied instead of a stream")

// SendUntil is [Conn.Send] for a stream's subject, on which subscribers may reply too. It waits until accept takes a
// reply.
func (s *Share) SendUntil(ctx context.Context, msg *nats.Msg, accept func(*nats.Msg) bool) error {
	_, err := s.sendWith(ctx, msg, func(ctx context.Context, msg *nats.Msg) (*nats.Msg, error) {
		return s.requestUntil(ctx, msg, accept)
	})
	return err
}

func (s *Share) sendRequest(ctx context.Context, msg *nats.Msg) (*nats.Msg, error) {
	return s.requestUntil(ctx, msg, func(*nats.Msg) bool { return true })
}

func (s *Share) requestUntil(ctx context.Context, msg *nats.Msg, accept func(*nats.Msg) bool) (*nats.Msg, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	reply := make(chan *nats.Msg, maxUnreadReplies)
	s.mu.Lock()
	s.requestCount++
	subject := s.Inbox + ".r." + strconv.FormatUint(s.requestCount, 36)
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

	var gaveUp <-chan time.Time
	for {
		select {
		case m := <-reply:
			switch {
			case len(m.Data) == 0 && m.Header.Get(natstopology.HeaderStatus) == "503":
				return nil, nats.ErrNoResponders
			case accept(m):
				return m, nil
			case gaveUp == nil:
				gaveUp = time.After(otherReplyGrace)
			}
		case <-gaveUp:
			return nil, ErrOtherReply
		case <-s.closed:
			return nil, nats.ErrConnectionClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *Share) onReply(m *nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.replies[m.Subject] <- m:
	default: // the request has ended, or has enough replies
	}
}

// Closed returns a channel that is closed when the share or its connection closes.
func (s *Share) Closed() <-chan struct{} { return s.closed }

// IsClosed reports whether the share or its connection is closed.
func (s *Share) IsClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return s.parent.IsClosed()
	}
}

// Close ends the share's requests and subscriptions. The last share closes the connection.
func (s *Share) Close() {
	s.closeOnce.Do(func() {
		isLast := s.release()
		close(s.closed)
		s.parent.mu.Lock()
		delete(s.parent.shares, s)
		s.parent.mu.Unlock()
		s.RemoveStatusListener(s.status)
		if isLast {
			s.parent.Close()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, sub := range s.subscriptions {
			_ = sub.Unsubscribe() // it may have ended already
		}
	})
}
