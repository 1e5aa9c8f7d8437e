package amqp

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

// channelsPerPublisher is the part of channel_max that each publisher on a shared connection may count on.
const channelsPerPublisher = 16

// Fits reports whether the connection is usable and has channels for the given number of publishers.
func (c *Conn) Fits(publishers int) bool {
	return c.IsUsable() && publishers*channelsPerPublisher <= int(c.Config.ChannelMax)
}

// Share returns a handle to the connection for one of the components that share it, such as a publisher. The handle's
// Close calls release, and closes the connection only if release reports that this was the last handle.
func (c *Conn) Share(release func() (last bool)) *Conn {
	share := *c
	share.release = release
	return &share
}

func (c *Conn) releaseShare() (last bool) { return c.release == nil || c.release() }

// closeAbruptly is Close without the AMQP close handshake.
func (c *Conn) closeAbruptly() {
	if c.releaseShare() {
		c.Abandon()
	}
}

// connState is the blocked or closed state that the broker last reported for a connection. The components that share it
// cannot each register a listener: amqp091-go never removes a listener, and does not replay past events to a new
// listener.
type connState struct {
	blocking amqp091.Blocking
	// changeSignal is closed when there is a newer state. It is nil once the connection has ended, and closeReply says
	// why.
	changeSignal chan struct{}
	closeReply   *amqp091.Error
}

// trackState keeps the state up to date.
func (c *Conn) trackState() {
	c.state = new(atomic.Pointer[connState])
	c.state.Store(&connState{changeSignal: make(chan struct{})})
	blocks, closes := c.NotifyBlocked(make(chan amqp091.Blocking, 1)), c.NotifyClose(make(chan *amqp091.Error, 1))
	go func() {
		for {
			select {
			case b := <-blocks:
				close(c.state.Swap(&connState{blocking: b, changeSignal: make(chan struct{})}).changeSignal)
			case reply := <-closes:
				if reply != nil && !reply.Server && strings.Contains(reply.Reason, "timeout") { // missed heartbeats
					AvoidNode(c.Address)
				}
				close(c.state.Swap(&connState{closeReply: reply}).changeSignal)
				// Close the socket here, after a delay. amqp091-go closes it only when it has every channel's lock, and
				// a write to a broken network holds such a lock for a quarter of an hour. The delay lets a buffered
				// connection.close-ok be written first.
				time.AfterFunc(flushTimeout, c.Abandon)
				return
			}
		}
	}()
}

func (c *Conn) isBlocked() bool { return c.state.Load().blocking.Active }

// ExceededLimit reports whether the broker closed the connection for a channel beyond the user's or the node's limit.
func (c *Conn) ExceededLimit() bool {
	reply := c.state.Load().closeReply
	return reply != nil && reply.Code == amqp091.NotAllowed
}
