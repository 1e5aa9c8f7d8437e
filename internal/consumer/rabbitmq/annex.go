package rabbitmq

import (
	"context"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
)

const (
	// annexChannels is how many channels an annex keeps. It opens annexHeadroom more and closes them again, so that a
	// limit leaves room for the user's other connections.
	annexChannels, annexHeadroom = 16, 8
	// maxAnnexes bounds them. One long wait keeps its channel open, however few messages wait.
	maxAnnexes = 8
	// annexAgainAfter is how long a session stays on its channel after the broker has refused an annex.
	annexAgainAfter = 10 * time.Minute
)

// annex is a further connection of a session. RabbitMQ closes a connection that exceeds a limit of channels, and requeues
// its messages. So an annex opens all its channels before it has a message.
type annex struct {
	conn *amqp.Conn
	// spare have not been used yet, and open counts those that are not closed. The session's mu guards both.
	spare []*amqp091.Channel
	open  int
}

// spareChannel returns an unused channel, or nil. It opens the next annex in the background, before that is needed.
func (s *session) spareChannel(prefetch int) (c *channel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := 0
	for _, a := range s.annexes {
		if c == nil && len(a.spare) > 0 {
			c, a.spare = s.newChannel(a.conn, a.spare[0], prefetch), a.spare[1:]
			c.annex = a
		}
		left += len(a.spare)
	}
	if left < annexChannels/4 && len(s.annexes) < maxAnnexes && time.Now().After(s.annexAt) {
		s.annexAt = time.Now().Add(annexAgainAfter)
		go s.openAnnex()
	}
	return c
}

func (s *session) openAnnex() {
	ctx, cancel := context.WithTimeout(context.Background(), subscribeTimeout)
	defer cancel()
	conn, err := s.broker.Dial(ctx, " (waiting messages)")
	if err != nil {
		return
	}
	stop := context.AfterFunc(ctx, conn.Abandon)
	a := &annex{conn: conn, spare: make([]*amqp091.Channel, annexChannels+annexHeadroom), open: annexChannels}
	for i := 0; i < len(a.spare) && err == nil; i++ {
		a.spare[i], err = conn.Channel()
	}
	for ; len(a.spare) > annexChannels && err == nil; a.spare = a.spare[1:] {
		err = a.spare[0].Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !stop() || err != nil || s.over.Load() {
		conn.Abandon()
		return
	}
	s.annexes, s.annexAt = append(s.annexes, a), time.Time{}
	closed := conn.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		<-closed //nolint:errcheck // its channels report why
		s.mu.Lock()
		defer s.mu.Unlock()
		s.annexes = slices.DeleteFunc(s.annexes, func(other *annex) bool { return other == a })
	}()
}

// closeChannel closes a retired channel, and its annex with the last one.
func (s *session) closeChannel(c *channel) {
	_ = c.ch.Close() // the connection may be gone by now
	if c.annex == nil {
		return
	}
	s.mu.Lock()
	c.annex.open--
	last := c.annex.open == 0
	s.mu.Unlock()
	if last {
		ctx, cancel := context.WithTimeout(context.Background(), subscribeTimeout)
		defer cancel()
		_ = c.conn.Close(ctx)
	}
}

// connections returns the session's connections. That of the consumer is first, so that closing them in this order
// delivers no message to it again.
func (s *session) connections() []*amqp.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := []*amqp.Conn{s.conn}
	for _, a := range s.annexes {
		conns = append(conns, a.conn)
	}
	if i := slices.Index(conns, s.active.Load().conn); i > 0 {
		conns[0], conns[i] = conns[i], conns[0]
	}
	return conns
}

// abandon drops the session's connections.
func (s *session) abandon() {
	for _, conn := range s.connections() {
		conn.Abandon()
	}
}
