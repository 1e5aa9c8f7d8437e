package amqp

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"github.com/rabbitmq/amqp091-go"
)

const (
	// readBuffer is how much is read from a socket at a time. The library reads 4 KiB, which is a system call for every ten
	// messages of a backlog.
	readBuffer = 64 << 10
	// trustedSize limits the memory that is allocated for an announced size before the data arrives. It is the largest
	// message that RabbitMQ 4 takes by default. Beyond it, memory grows with what arrives.
	trustedSize = 16 << 20
	// headerRoom is by how much a frame that comes in may exceed frame_max. A broker adds a few hundred bytes to a
	// message for every queue that dead-lettered it, plus the routing keys in CC.
	headerRoom = 1 << 20
)

// A frame is a type, a channel (2 bytes), the payload's size (4), the payload
// and an end (AMQP 0-9-1, 4.2.3). A message is a method frame, a header frame and
// the body frames that it needs, with nothing else of its channel in between.
const (
	frameMethod    = 1
	frameHeader    = 2
	frameBody      = 3
	frameHeartbeat = 8
	frameEnd       = 0xce

	frameHead     = 7
	frameOverhead = frameHead + 1

	classBasic   = 60
	basicReturn  = classBasic<<16 | 50
	basicDeliver = classBasic<<16 | 60
)

var (
	errMalformed = errors.New("it is malformed")
	errOutOfTurn = errors.New("it is not the next part of the message that is being sent")
	errFrame     = fmt.Errorf("received a frame that is too large to read: the headers of the queue's first message "+
		"exceed the broker's frame_max plus %d KiB; raise frame_max in rabbitmq.conf", headerRoom>>10)
)

// wire is the socket under the client library. It removes the deliveries of subscriptions from the incoming frames,
// puts heartbeats in their place, and strips a returned message down to its id. The library reads all the rest, and
// writes everything.
//
// That is because amqp091-go (1.16, 1.17) ends its connection over headers that
// RabbitMQ delivers:
//   - those that exceed frame_max since the broker has added a delivery count or x-death,
//   - a table or an array with more than 8,192 entries, or more than 32 levels deep,
//   - an integer of type 'L' (3.10; 4.0 and 4.3 make it an 'l').
//
// One such message would stop every consumer of its queue, and spend the delivery counts of the messages behind it.
type wire struct {
	net.Conn
	subscriptions subscriptions
	// frameMax is the negotiated frame_max in bytes. It is 0 before the negotiation, or if the broker has no limit.
	frameMax atomic.Int64

	// Only amqp091-go's reader goroutine uses the remaining fields.
	reader *bufio.Reader
	// pending has the bytes that amqp091-go reads next. passing is how many socket bytes then pass through unchanged.
	pending []byte
	passing int64
	// arriving are the messages of which frames are still to come, by channel.
	arriving map[uint16]*arrival
}

// arrival is a partly received message, from its method frame on.
type arrival struct {
	amqp091.Delivery
	// to is nil for a message that is returned.
	to *Subscription
	// missing is how many bytes of the body are to come; 0 until the header frame has said it.
	missing uint64
}

func newWire(conn net.Conn) *wire {
	return &wire{Conn: conn, reader: bufio.NewReaderSize(conn, readBuffer), arriving: map[uint16]*arrival{}}
}

// Read implements net.Conn. It never goes beyond the end of a frame, so the
// library has dealt with one, a basic.cancel for instance, before the next is
// looked at.
func (w *wire) Read(p []byte) (int, error) {
	for len(w.pending) == 0 && w.passing == 0 {
		if err := w.next(); err != nil {
			return 0, err
		}
	}
	if len(w.pending) > 0 {
		n := copy(p, w.pending)
		w.pending = w.pending[n:]
		return n, nil
	}
	n, err := w.reader.Read(p[:min(int64(len(p)), w.passing)])
	w.passing -= int64(n)
	return n, err
}

// next reads a frame, or leaves it to the library.
func (w *wire) next() error {
	buffered := w.reader.Buffered()
	head, err := w.reader.Peek(frameHead)
	if len(head) > 0 && errors.Is(err, io.EOF) {
		w.passing = int64(len(head))
		return nil
	}
	if err != nil {
		return err
	}
	kind, channel := head[0], binary.BigEndian.Uint16(head[1:])
	size := frameOverhead + int64(binary.BigEndian.Uint32(head[3:]))
	a := w.arriving[channel]
	if a == nil && (kind != frameMethod || channel == 0) { // this includes data that is not AMQP
		w.passing = size
		return nil
	}
	if frameMax := w.frameMax.Load(); frameMax > 0 && size > frameMax+headerRoom {
		return errFrame
	}
	frame, err := w.read(size)
	if err != nil {
		return err
	}
	switch payload := frame[frameHead : size-1]; {
	case frame[size-1] != frameEnd:
		err = errMalformed
	case a == nil:
		err = w.method(channel, frame, payload)
	default:
		err = w.content(channel, a, kind, payload)
	}
	if err != nil { // skipping the frame could lose a message: a later multiple ack would cover it
		return fmt.Errorf("reading a frame of type %d and %d bytes on channel %d: %w", kind, size, channel, err)
	}
	if len(w.pending) == 0 && size > int64(buffered) {
		// The library gives up on a connection from which it reads no frame, and a broker that delivers sends no
		// heartbeats. So the library gets a heartbeat whenever an intercepted frame needed a read from the socket.
		w.pending = frameOf(frameHeartbeat, 0, nil)
	}
	return nil
}

// read reads size bytes. They are valid until the socket is read again.
func (w *wire) read(size int64) ([]byte, error) {
	if size > readBuffer {
		large := bytes.NewBuffer(make([]byte, 0, min(size, trustedSize)+bytes.MinRead))
		_, err := io.CopyN(large, w.reader, size)
		return large.Bytes(), err
	}
	small, err := w.reader.Peek(int(size))
	if err == nil {
		_, err = w.reader.Discard(len(small))
	}
	return small, err
}

// method records the start of a delivered or returned message. It passes the frame on to amqp091-go, unless it is a
// delivery to a subscription.
func (w *wire) method(channel uint16, frame, payload []byte) error {
	d := decoder{rest: payload}
	switch d.long() {
	case basicDeliver:
		if to := w.subscriptions.find(d.shortBytes()); to != nil {
			a := &arrival{to: to}
			d.deliver(&a.Delivery)
			w.arriving[channel] = a
			return d.err
		}
	case basicReturn:
		w.arriving[channel] = &arrival{}
	}
	w.pending = frame
	return d.err
}

// content adds a frame to a message, and hands on one that is complete.
func (w *wire) content(channel uint16, a *arrival, kind byte, payload []byte) error {
	switch {
	case kind == frameHeader && a.missing == 0:
		d := decoder{rest: payload}
		if a.missing = d.contentHeader(&a.Delivery); d.err != nil {
			return d.err
		}
		a.Body = make([]byte, 0, min(a.missing, trustedSize))
	case kind == frameBody && a.missing > 0 && a.missing >= uint64(len(payload)):
		a.Body = append(a.Body, payload...)
		a.missing -= uint64(len(payload))
	default:
		return errOutOfTurn
	}
	if a.missing > 0 {
		return nil
	}
	delete(w.arriving, channel)
	if a.to == nil {
		w.pending = frameOf(frameHeader, channel, onlyID(a.MessageId))
	} else {
		a.to.put(&a.Delivery)
	}
	return nil
}

// onlyID is the payload of the header frame of a message that has an id and
// nothing else. That is all that link.markReturned needs.
func onlyID(id string) []byte {
	payload := make([]byte, headerFixed, headerFixed+1+len(id))
	binary.BigEndian.PutUint16(payload, classBasic)
	binary.BigEndian.PutUint16(payload[headerFixed-2:], hasMessageID)
	return append(append(payload, byte(len(id))), id...) //nolint:gosec // it was read as a short string
}

func frameOf(kind byte, channel uint16, payload []byte) []byte {
	frame := append(make([]byte, 0, frameOverhead+len(payload)), kind)
	frame = binary.BigEndian.AppendUint16(frame, channel)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(payload))) //nolint:gosec // some hundred bytes
	return append(append(frame, payload...), frameEnd)
}
