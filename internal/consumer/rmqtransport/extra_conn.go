package rmqtransport

import (
	"context"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

const (
	// extraChannels is how many channels an extra connection keeps. It opens channelHeadroom more and closes them
	// again, so that a channel limit leaves capacity for the RabbitMQ user's other connections.
	extraChannels, channelHeadroom = 16, 8
	// maxExtraConns bounds the extra connections of a sharedConn. The limit on waiting messages (those that stay
	// unacked during a retry delay) does not bound them, because a single message with a long delay keeps its channel
	// open.
	maxExtraConns = 8
	// extraDialBackoff is how long sessions stay on their channels after the broker has refused an extra connection.
	extraDialBackoff = 10 * time.Minute
)

// extraConn is an additional connection of a sharedConn. It supplies new channels to sessions whose current channel has
// many waiting messages. RabbitMQ closes a connection that exceeds a limit of channels, and requeues its messages. So
// an extra connection opens all its channels before it has a message.
type extraConn struct {
	conn *amqp.Conn
	// spareChannels has the unused channels, and openCount counts the channels that are not closed. sharedConn.mu
	// guards both.
	spareChannels []*amqp091.Channel
	openCount     int
}

// takeSpareChannel returns an unused channel, or nil. It opens the next extra connection in the background, before
// that is needed.
func (s *session) takeSpareChannel() (c *channel) {
	if s.hasEnded.Load() {
		return nil
	}
	t := s.sharedConn
	t.mu.Lock()
	defer t.mu.Unlock()
	spareCount := 0
	for _, extra := range t.extraConns {
		if !extra.conn.IsUsable() {
			continue
		}
		if c == nil && len(extra.spareChannels) > 0 {
			c, extra.spareChannels = s.newChannel(extra.conn, extra.spareChannels[0]), extra.spareChannels[1:]
			c.extraConn = extra
		}
		spareCount += len(extra.spareChannels)
	}
	if spareCount < extraChannels/4 && len(t.extraConns) < maxExtraConns && time.Now().After(t.nextExtraAt) {
		t.nextExtraAt = time.Now().Add(extraDialBackoff)
		go t.openExtraConn()
	}
	return c
}

func (t *sharedConn) openExtraConn() {
	ctx, cancel := context.WithTimeout(context.Background(), subscribeTimeout)
	defer cancel()
	conn, err := t.nodes.Dial(ctx, " (waiting messages)")
	if err != nil {
		return
	}
	stop := context.AfterFunc(ctx, conn.Abandon)
	extra := &extraConn{
		conn: conn, spareChannels: make([]*amqp091.Channel, extraChannels+channelHeadroom), openCount: extraChannels,
	}
	for i := 0; i < len(extra.spareChannels) && err == nil; i++ {
		extra.spareChannels[i], err = conn.Channel()
	}
	for ; len(extra.spareChannels) > extraChannels && err == nil; extra.spareChannels = extra.spareChannels[1:] {
		err = extra.spareChannels[0].Close()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !stop() || err != nil || t.isClosing {
		conn.Abandon()
		return
	}
	t.extraConns, t.nextExtraAt = append(t.extraConns, extra), time.Time{}
	closed := conn.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		<-closed //nolint:errcheck // its channels report why
		t.mu.Lock()
		defer t.mu.Unlock()
		t.extraConns = slices.DeleteFunc(t.extraConns, func(other *extraConn) bool { return other == extra })
	}()
}

// closeChannel closes a channel, and its extra connection if that has no other open channel.
func (t *sharedConn) closeChannel(c *channel) {
	_ = c.ch.Close() // the connection may be gone by now
	t.mu.Lock()
	isLast := false
	if c.extraConn != nil {
		c.extraConn.openCount--
		isLast = c.extraConn.openCount == 0
	}
	t.mu.Unlock()
	if isLast {
		_ = c.conn.Close(context.Background())
	}
}
