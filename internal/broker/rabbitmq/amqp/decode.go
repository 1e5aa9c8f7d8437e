package amqp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

// MaxDepth is the nesting limit for tables and arrays in one header. A deeper value is decoded as a []byte of its
// encoded entries, because the broker sets no limit and all code that walks headers is recursive.
const MaxDepth = 100

// These flags of a content header frame mark the properties that follow, in this order (AMQP 0-9-1, class basic).
const (
	hasContentType uint16 = 1 << (15 - iota)
	hasContentEncoding
	hasHeaders
	hasDeliveryMode
	hasPriority
	hasCorrelationID
	hasReplyTo
	hasExpiration
	hasMessageID
	hasTimestamp
	hasType
	hasUserID
	hasAppID
)

// decoder reads a frame's payload into the same Go values as amqp091-go. After an error it reads zeros.
type decoder struct {
	unread []byte
	err    error
}

// readDeliver reads the fields that follow the consumer tag in basic.deliver.
func (d *decoder) readDeliver(into *amqp091.Delivery) {
	into.DeliveryTag = d.longLong()
	into.Redelivered = d.octet()&1 != 0
	into.Exchange = string(d.shortBytes())
	into.RoutingKey = string(d.shortBytes())
}

// contentHeader reads a message's properties, and the size of its body in bytes.
func (d *decoder) contentHeader(into *amqp091.Delivery) (bodySize uint64) {
	d.long() // class and weight
	bodySize = d.longLong()
	flags := d.short()
	readString := func(flag uint16) string {
		if flags&flag == 0 {
			return ""
		}
		return string(d.shortBytes())
	}
	into.ContentType = readString(hasContentType)
	into.ContentEncoding = readString(hasContentEncoding)
	if flags&hasHeaders != 0 {
		into.Headers = d.table(0)
	}
	if flags&hasDeliveryMode != 0 {
		into.DeliveryMode = d.octet()
	}
	if flags&hasPriority != 0 {
		into.Priority = d.octet()
	}
	into.CorrelationId = readString(hasCorrelationID)
	into.ReplyTo = readString(hasReplyTo)
	into.Expiration = readString(hasExpiration)
	into.MessageId = readString(hasMessageID)
	if flags&hasTimestamp != 0 {
		into.Timestamp = d.timestamp()
	}
	into.Type = readString(hasType)
	into.UserId = readString(hasUserID)
	into.AppId = readString(hasAppID)
	emptyAmong(flags, into).Record(into)
	return bodySize
}

func (d *decoder) table(depth int) amqp091.Table {
	entries, result := decoder{unread: d.longBytes()}, amqp091.Table{}
	for len(entries.unread) > 0 {
		name := string(entries.shortBytes())
		result[name] = entries.field(depth)
	}
	d.fail(entries.err)
	return result
}

func (d *decoder) array(depth int) (result []any) {
	entries := decoder{unread: d.longBytes()}
	for len(entries.unread) > 0 {
		result = append(result, entries.field(depth))
	}
	d.fail(entries.err)
	return result
}

// field reads a value of a table or an array. The types are RabbitMQ's, which
// are not quite the specification's: https://www.rabbitmq.com/amqp-0-9-1-errata
//
//nolint:gosec // signed numbers are sent in two's complement
func (d *decoder) field(depth int) any {
	kind := d.octet()
	if depth == MaxDepth && (kind == 'F' || kind == 'A') {
		kind = 'x'
	}
	switch kind {
	case 'V':
		return nil
	case 't':
		return d.octet() != 0
	case 'b':
		return int8(d.octet())
	case 'B':
		return d.octet()
	case 's':
		return int16(d.short())
	case 'u':
		return d.short()
	case 'I':
		return int32(d.long())
	case 'i':
		return d.long()
	case 'l', 'L':
		return int64(d.longLong())
	case 'f':
		return math.Float32frombits(d.long())
	case 'd':
		return math.Float64frombits(d.longLong())
	case 'D':
		return amqp091.Decimal{Scale: d.octet(), Value: int32(d.long())}
	case 'T':
		return d.timestamp()
	case 'S':
		return string(d.longBytes())
	case 'x':
		return bytes.Clone(d.longBytes())
	case 'A':
		return d.array(depth + 1)
	case 'F':
		return d.table(depth + 1)
	default:
		d.fail(fmt.Errorf("%w: a header has the unknown type %q", errMalformed, kind))
		return nil
	}
}

func (d *decoder) octet() uint8     { return d.number(1)[0] }
func (d *decoder) short() uint16    { return binary.BigEndian.Uint16(d.number(2)) }
func (d *decoder) long() uint32     { return binary.BigEndian.Uint32(d.number(4)) }
func (d *decoder) longLong() uint64 { return binary.BigEndian.Uint64(d.number(8)) }

func (d *decoder) timestamp() time.Time { return time.Unix(int64(d.longLong()), 0) } //nolint:gosec // a copy has the same bits

// shortBytes and longBytes read a string. It is part of the payload, not a copy.
func (d *decoder) shortBytes() []byte { return d.take(uint32(d.octet())) }
func (d *decoder) longBytes() []byte  { return d.take(d.long()) }

// number reads the n bytes of a number.
func (d *decoder) number(n uint32) []byte {
	if data := d.take(n); data != nil {
		return data
	}
	return make([]byte, n)
}

// take reads n bytes. It returns nil if fewer are left.
func (d *decoder) take(n uint32) (data []byte) {
	if uint64(n) > uint64(len(d.unread)) {
		d.fail(errMalformed)
		return nil
	}
	data, d.unread = d.unread[:n], d.unread[n:]
	return data
}

// fail records the first error and discards the remaining input. It ignores a nil error.
func (d *decoder) fail(err error) {
	if err != nil && d.err == nil {
		d.unread, d.err = nil, err
	}
}
