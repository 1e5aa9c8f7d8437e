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

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

const (
	// readBufferSize is how much is read from a socket at a time. amqp091-go reads 4 KiB, which is a system call for every
	// ten messages of a backlog.
	readBufferSize = 64 << 10
	// maxPreallocation limits the memory that is allocated for an announced size before the data arrives. It is the
	// largest message that RabbitMQ 4 takes by default. Beyond it, memory grows as the data arrives.
	maxPreallocation = 16 << 20
	// frameMaxTolerance is by how much a frame that comes in may exceed frame_max. A broker adds a few hundred bytes to a
	// message for every queue that dead-lettered it, plus the routing keys in CC.
	frameMaxTolerance = 1 << 20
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

	framePrefixSize = 7
	frameOverhead   = framePrefixSize + 1

	classBasic   = 60
	basicReturn  = classBasic<<16 | 50
	basicDeliver = classBasic<<16 | 60
	basicGetOK   = classBasic<<16 | 71
)

// basicGetEmpty is the payload of that method's frame.
var basicGetEmpty = []byte{0, classBasic, 0, 72, 0}

var (
	errMalformed       = errors.New("it is malformed")
	errUnexpectedFrame = errors.New("it is not the next part of the message that is being sent")
	errFrameTooLarge   = fmt.Errorf(
		"received a frame that is too large to read: the headers of the queue's first message "+
			"exceed the broker's frame_max plus %d KiB; raise frame_max in rabbitmq.conf", frameMaxTolerance>>10)
)

// wire wraps the socket that the client library, amqp091-go, reads from. It removes the deliveries of subscriptions
// from the incoming frames, puts heartbeats in their place, and strips a returned message down to its id. The library
// reads all the rest, and writes through a [frameEditor].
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
	socket   *socketReader
	editor   *frameEditor
	writer   *bufferedWriter

	// Only amqp091-go's reader goroutine uses the remaining fields.
	reader *bufio.Reader
	// The field pending holds the bytes that amqp091-go reads next. passThroughBytes is how many socket bytes then pass
	// through unchanged.
	pending          []byte
	passThroughBytes int64
	// partialMessages has the incompletely received message of each channel.
	partialMessages map[uint16]*partialMessage
}

// partialMessage is a partly received message, from its method frame on.
type partialMessage struct {
	amqp091.Delivery
	// subscription receives the message. It is nil for a basic.return.
	subscription *Subscription
	// missingBytes is the number of body bytes that have not arrived yet. It is 0 before the header frame.
	missingBytes uint64
}

func newWire(conn net.Conn) *wire {
	socket, writer := &socketReader{Reader: conn}, newBufferedWriter(conn)
	return &wire{
		Conn: conn, socket: socket, reader: bufio.NewReaderSize(socket, readBufferSize),
		partialMessages: map[uint16]*partialMessage{}, editor: newFrameEditor(writer), writer: writer,
	}
}

// Write implements net.Conn.
func (w *wire) Write(p []byte) (int, error) { return w.editor.Write(p) }

// Close implements net.Conn.
func (w *wire) Close() error { return w.writer.Close() }

// socketReader counts the bytes that it reads, and keeps a TLS alert.
type socketReader struct {
	io.Reader
	count atomic.Int64
	alert atomic.Pointer[error]
}

// Read implements io.Reader.
func (r *socketReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.count.Add(int64(n))
	if connerr.Of(err) == connerr.TLSAlert {
		r.alert.Store(new(err))
	}
	return n, err
}

// Read implements net.Conn. It never goes beyond the end of a frame, so amqp091-go has handled each frame, such as a
// basic.cancel, before the next frame is read.
func (w *wire) Read(p []byte) (int, error) {
	for len(w.pending) == 0 && w.passThroughBytes == 0 {
		if err := w.nextFrame(); err != nil {
			return 0, err
		}
	}
	if len(w.pending) > 0 {
		n := copy(p, w.pending)
		w.pending = w.pending[n:]
		return n, nil
	}
	n, err := w.reader.Read(p[:min(int64(len(p)), w.passThroughBytes)])
	w.passThroughBytes -= int64(n)
	return n, err
}

// nextFrame reads a frame, or leaves it to the library.
func (w *wire) nextFrame() error {
	bufferedBytes := w.reader.Buffered()
	head, err := w.reader.Peek(framePrefixSize)
	if len(head) > 0 && errors.Is(err, io.EOF) {
		w.passThroughBytes = int64(len(head))
		return nil
	}
	if err != nil {
		return err
	}
	kind, channel := head[0], binary.BigEndian.Uint16(head[1:])
	size := frameOverhead + int64(binary.BigEndian.Uint32(head[3:]))
	msg := w.partialMessages[channel]
	// Pass on a frame that cannot start or continue a message. This includes data that is not AMQP.
	if msg == nil && (kind != frameMethod || channel == 0) {
		w.passThroughBytes = size
		return nil
	}
	if frameMax := w.frameMax.Load(); frameMax > 0 && size > frameMax+frameMaxTolerance {
		return errFrameTooLarge
	}
	frame, err := w.read(size)
	if err != nil {
		return err
	}
	switch payload := frame[framePrefixSize : size-1]; {
	case frame[size-1] != frameEnd:
		err = errMalformed
	case msg == nil:
		err = w.handleMethod(channel, frame, payload)
	default:
		err = w.handleContent(channel, msg, kind, payload)
	}
	// End the connection. Skipping the frame could lose a message, because a later multiple ack would cover it.
	if err != nil {
		return fmt.Errorf("reading a frame of type %d and %d bytes on channel %d: %w", kind, size, channel, err)
	}
	if len(w.pending) == 0 && size > int64(bufferedBytes) {
		// The library gives up on a connection from which it reads no frame, and a broker that delivers sends no
		// heartbeats. So the library gets a heartbeat whenever an intercepted frame needed a read from the socket.
		w.pending = encodeFrame(frameHeartbeat, 0, nil)
	}
	return nil
}

// read reads size bytes. They are valid until the socket is read again.
func (w *wire) read(size int64) ([]byte, error) {
	if size > readBufferSize {
		buf := bytes.NewBuffer(make([]byte, 0, min(size, maxPreallocation)+bytes.MinRead))
		_, err := io.CopyN(buf, w.reader, size)
		return buf.Bytes(), err
	}
	data, err := w.reader.Peek(int(size))
	if err == nil {
		_, err = w.reader.Discard(len(data))
	}
	return data, err
}

// handleMethod records the start of a delivered or returned message. It passes the frame on to amqp091-go, unless it is
// a delivery to a subscription.
func (w *wire) handleMethod(channel uint16, frame, payload []byte) error {
	d := decoder{unread: payload}
	switch method := d.long(); method {
	case basicDeliver, basicGetOK:
		tag := []byte(getTag)
		if method == basicDeliver {
			tag = d.shortBytes()
		}
		if subscription := w.subscriptions.find(tag); subscription != nil {
			msg := &partialMessage{subscription: subscription}
			d.readDeliver(&msg.Delivery)
			w.partialMessages[channel] = msg
			return d.err
		}
	case basicReturn:
		w.partialMessages[channel] = &partialMessage{}
	}
	w.pending = frame
	return d.err
}

// handleContent adds a header or body frame to a message. A complete delivery goes to its subscription, and a complete
// return to amqp091-go.
func (w *wire) handleContent(channel uint16, msg *partialMessage, kind byte, payload []byte) error {
	switch {
	case kind == frameHeader && msg.missingBytes == 0:
		d := decoder{unread: payload}
		msg.missingBytes = d.contentHeader(&msg.Delivery)
		if d.err != nil {
			return d.err
		}
		msg.Body = make([]byte, 0, min(msg.missingBytes, maxPreallocation))
	case kind == frameBody && msg.missingBytes > 0 && msg.missingBytes >= uint64(len(payload)):
		msg.Body = append(msg.Body, payload...)
		msg.missingBytes -= uint64(len(payload))
	default:
		return errUnexpectedFrame
	}
	if msg.missingBytes > 0 {
		return nil
	}
	delete(w.partialMessages, channel)
	if msg.subscription == nil {
		w.pending = encodeFrame(frameHeader, channel, idOnlyHeader(msg.MessageId))
		return nil
	}
	msg.subscription.put(&msg.Delivery)
	if msg.subscription.tag == getTag {
		w.pending = encodeFrame(frameMethod, channel, basicGetEmpty) // amqp091-go awaits an answer
	}
	return nil
}

// idOnlyHeader is the payload of the header frame of a message that has an id and
// nothing else. That is all that link.markReturned needs.
func idOnlyHeader(id string) []byte {
	payload := make([]byte, fixedHeaderSize, fixedHeaderSize+1+len(id))
	binary.BigEndian.PutUint16(payload, classBasic)
	binary.BigEndian.PutUint16(payload[fixedHeaderSize-2:], hasMessageID)
	return append(append(payload, byte(len(id))), id...) //nolint:gosec // it was read as a short string
}

func encodeFrame(kind byte, channel uint16, payload []byte) []byte {
	frame := append(make([]byte, 0, frameOverhead+len(payload)), kind)
	frame = binary.BigEndian.AppendUint16(frame, channel)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(payload))) //nolint:gosec // some hundred bytes
	return append(append(frame, payload...), frameEnd)
}
