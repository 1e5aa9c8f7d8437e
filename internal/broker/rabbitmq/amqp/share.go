package amqp

import (
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

// channelsPerPublisher is the part of channel_max that each publisher on a shared connection may count on.
const channelsPerPublisher = 16

// Fits reports whether the connection is open and has channels for the given number of publishers.
func (c *Conn) Fits(publishers int) bool {
	return !c.IsClosed() && publishers*channelsPerPublisher <= int(c.Config.ChannelMax)
}

// Share returns the connection for one of its users. Close calls release, and ends the connection only for the last.
func (c *Conn) Share(release func() (last bool)) *Conn {
	share := *c
	share.release = release
	return &share
}

func (c *Conn) leave() (last bool) { return c.release == nil || c.release() }

// drop is Close without the AMQP close handshake.
func (c *Conn) drop() {
	if c.leave() {
		c.Abandon()
	}
}

// connState is what the broker last said about a connection. Users cannot ask the library, which never removes a
// listener, and does not tell a new one what it has missed.
type connState struct {
	blocking amqp091.Blocking
	// outdated is closed when there is a newer state. It is nil once the connection has ended, and reply says why.
	outdated chan struct{}
	reply    *amqp091.Error
}

// follow keeps the state up to date.
func (c *Conn) follow() {
	c.state = new(atomic.Pointer[connState])
	c.state.Store(&connState{outdated: make(chan struct{})})
	blocks, closes := c.NotifyBlocked(make(chan amqp091.Blocking, 1)), c.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		for {
			select {
			case b := <-blocks:
				close(c.state.Swap(&connState{blocking: b, outdated: make(chan struct{})}).outdated)
			case reply := <-closes:
				close(c.state.Swap(&connState{reply: reply}).outdated)
				// amqp091-go closes the socket only when it has every channel's lock, and a write to a broken network
				// holds one for a quarter of an hour. The delay lets a buffered connection.close-ok be written first.
				time.AfterFunc(flushTimeout, c.Abandon)
				return
			}
		}
	}()
}

func (c *Conn) blocked() bool { return c.state.Load().blocking.Active }

// ExceededLimit reports whether the broker closed the connection for a channel beyond the user's or the node's limit.
func (c *Conn) ExceededLimit() bool {
	reply := c.state.Load().reply
	return reply != nil && reply.Code == amqp091.NotAllowed
}
