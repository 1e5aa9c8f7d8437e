package rmqtransport

import (
	"context"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

const (
	// annexChannels is how many channels an annex keeps. It opens annexHeadroom more and closes them again, so that a
	// limit leaves room for the user's other connections.
	annexChannels, annexHeadroom = 16, 8
	// maxAnnexes bounds a trunk's annexes. One long wait keeps its channel open, however few messages wait.
	maxAnnexes = 8
	// annexAgainAfter is how long sessions stay on their channels after the broker has refused an annex.
	annexAgainAfter = 10 * time.Minute
)

// annex is a further connection of a trunk. RabbitMQ closes a connection that exceeds a limit of channels, and requeues
// its messages. So an annex opens all its channels before it has a message.
type annex struct {
	conn *amqp.Conn
	// spare has the unused channels, and open counts the channels that are not closed. The trunk's mu guards both.
	spare []*amqp091.Channel
	open  int
}

// spareChannel returns an unused channel, or nil. It opens the next annex in the background, before that is needed.
func (s *session) spareChannel(prefetch int) (c *channel) {
	if s.over.Load() {
		return nil
	}
	t := s.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	left := 0
	for _, a := range t.annexes {
		if c == nil && len(a.spare) > 0 {
			c, a.spare = s.newChannel(a.conn, a.spare[0], prefetch), a.spare[1:]
			c.annex = a
		}
		left += len(a.spare)
	}
	if left < annexChannels/4 && len(t.annexes) < maxAnnexes && time.Now().After(t.annexAt) {
		t.annexAt = time.Now().Add(annexAgainAfter)
		go t.openAnnex()
	}
	return c
}

func (t *trunk) openAnnex() {
	ctx, cancel := context.WithTimeout(context.Background(), subscribeTimeout)
	defer cancel()
	conn, err := t.nodes.Dial(ctx, " (waiting messages)")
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
	t.mu.Lock()
	defer t.mu.Unlock()
	if !stop() || err != nil || t.vacated {
		conn.Abandon()
		return
	}
	t.annexes, t.annexAt = append(t.annexes, a), time.Time{}
	closed := conn.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		<-closed //nolint:errcheck // its channels report why
		t.mu.Lock()
		defer t.mu.Unlock()
		t.annexes = slices.DeleteFunc(t.annexes, func(other *annex) bool { return other == a })
	}()
}

// closeChannel closes a channel, and its annex if that has no other open channel.
func (t *trunk) closeChannel(c *channel) {
	_ = c.ch.Close() // the connection may be gone by now
	t.mu.Lock()
	last := false
	if c.annex != nil {
		c.annex.open--
		last = c.annex.open == 0
	}
	t.mu.Unlock()
	if last {
		_ = c.conn.Close(context.Background())
	}
}
