package amqp

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/rabbitmq/amqp091-go"
)

// Empty is a set of properties that a message has, although they are empty or 0. amqp091-go reads and writes them as
// absent, which is a different message: a quorum queue of RabbitMQ 4.3 ranks a message without a priority at 4, and
// other clients tell an empty string or table from none.
//
// The types of amqp091-go have no field for the set. A Delivery has it in MessageCount, which only basic.get uses. A
// Publishing has it in UserId, which this package never sends, until [frameEditor] replaces it with the properties.
type Empty uint16

// The properties that can be empty. The broker refuses an empty expiration or user id.
const (
	EmptyContentType     = Empty(hasContentType)
	EmptyContentEncoding = Empty(hasContentEncoding)
	EmptyHeaders         = Empty(hasHeaders)
	EmptyPriority        = Empty(hasPriority)
	EmptyCorrelationID   = Empty(hasCorrelationID)
	EmptyReplyTo         = Empty(hasReplyTo)
	EmptyMessageID       = Empty(hasMessageID)
	EmptyType            = Empty(hasType)
	EmptyAppID           = Empty(hasAppID)
)

// EmptyOf returns the empty properties of a delivery.
func EmptyOf(d *amqp091.Delivery) Empty { return Empty(d.MessageCount) } //nolint:gosec // Record wrote it

// Record makes e the result of [EmptyOf].
func (e Empty) Record(d *amqp091.Delivery) { d.MessageCount = uint32(e) }

// Send makes a message have these properties even if they are empty.
func (e Empty) Send(msg *amqp091.Publishing) {
	if e != 0 {
		msg.UserId = string([]byte{0, byte(e >> 8), byte(e)}) //nolint:gosec // both bytes
	}
}

// markSize is the length of the user id that [Empty.Send] writes.
const markSize = 3

// emptyOfMark reads a user id that [Empty.Send] wrote. It returns 0 for any other.
func emptyOfMark[T string | []byte](userID T) Empty {
	if len(userID) != markSize || userID[0] != 0 {
		return 0
	}
	return Empty(userID[1])<<8 | Empty(userID[2])
}

// emptyAmong returns the properties in flags that are empty in d.
func emptyAmong(flags uint16, d *amqp091.Delivery) (e Empty) {
	for _, p := range [...]struct {
		property Empty
		size     int
	}{
		{EmptyContentType, len(d.ContentType)},
		{EmptyContentEncoding, len(d.ContentEncoding)},
		{EmptyHeaders, len(d.Headers)},
		{EmptyPriority, int(d.Priority)},
		{EmptyCorrelationID, len(d.CorrelationId)},
		{EmptyReplyTo, len(d.ReplyTo)},
		{EmptyMessageID, len(d.MessageId)},
		{EmptyType, len(d.Type)},
		{EmptyAppID, len(d.AppId)},
	} {
		if p.size == 0 {
			e |= p.property
		}
	}
	return e & Empty(flags)
}

// sizeChange is how many bytes [frameEditor] adds to the size that headerSize has counted, which includes a priority.
func sizeChange(msg *amqp091.Publishing) int {
	e := emptyOfMark(msg.UserId)
	if e == 0 {
		return 0
	}
	size := bits.OnesCount16(uint16(e&^(EmptyPriority|EmptyHeaders))) - (1 + markSize)
	if e&EmptyHeaders != 0 && len(msg.Headers) == 0 {
		size += 4
	}
	return size
}

// withEmpty returns a header frame in which the empty properties replace their mark, or nil if it has no mark.
func withEmpty(frame []byte) []byte {
	const propertiesOffset = framePrefixSize + fixedHeaderSize
	flags := binary.BigEndian.Uint16(frame[propertiesOffset-2:])
	if flags&hasUserID == 0 {
		return nil
	}
	var encoded [16][]byte // by the position of each property's flag
	d := decoder{unread: frame[propertiesOffset:]}
	for i := range encoded {
		if flag := hasContentType >> i; flags&flag != 0 {
			encoded[i] = d.encodedProperty(flag)
		}
	}
	empty := uint16(emptyOfMark(encoded[bits.LeadingZeros16(hasUserID)][1:]))
	if empty == 0 {
		return nil
	}
	out := binary.BigEndian.AppendUint16(slices.Clone(frame[framePrefixSize:propertiesOffset-2]), (flags|empty)&^hasUserID)
	for i, property := range encoded {
		switch flag := hasContentType >> i; {
		case flag == hasUserID:
		case property != nil:
			out = append(out, property...)
		case empty&flag == hasHeaders:
			out = append(out, 0, 0, 0, 0)
		case empty&flag != 0:
			out = append(out, 0)
		}
	}
	return encodeFrame(frameHeader, binary.BigEndian.Uint16(frame[1:]), out)
}

// encodedProperty returns the bytes of the next property.
func (d *decoder) encodedProperty(flag uint16) []byte {
	start := d.unread
	switch flag {
	case hasHeaders:
		d.longBytes()
	case hasDeliveryMode, hasPriority:
		d.octet()
	case hasTimestamp:
		d.longLong()
	default:
		d.shortBytes()
	}
	return start[:len(start)-len(d.unread)]
}
