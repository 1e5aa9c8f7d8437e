package natstransport

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const ackPrefix = "$JS.ACK."

// MessageOf is a stored message as a handler gets it.
func MessageOf(subject string, header nats.Header, body []byte, stored time.Time) redeliver.Message {
	m := redeliver.Message{Body: body, RoutingKey: subject, Timestamp: stored}
	m.ID, m.Headers = natstopology.DecodeHeaders(header)
	return m
}

// receipt is what the ack subject of a delivery says about it.
type receipt struct {
	stream, consumer string
	// stored is in nanoseconds since 1970.
	deliveries, sequence, stored int64
}

// parseReceipt reads $JS.ACK.[DOMAIN.ACCOUNT.]STREAM.CONSUMER.DELIVERIES.SEQUENCE.DELIVERY.STORED.PENDING[.MORE].
func parseReceipt(subject string) (r receipt, ok bool) {
	rest, ok := strings.CutPrefix(subject, ackPrefix)
	var all [9]string
	n := 0
	for ; n < len(all) && rest != ""; n++ {
		all[n], rest, _ = strings.Cut(rest, ".")
	}
	tokens := all[:]
	switch n {
	case len(all):
		tokens = all[2:]
	case len(all) - 2:
	default:
		return r, false
	}
	number := func(text string) int64 {
		n, err := strconv.ParseInt(text, 10, 64)
		ok = ok && err == nil && n >= 0
		return n
	}
	r = receipt{stream: tokens[0], consumer: tokens[1], deliveries: number(tokens[2]), sequence: number(tokens[3]), stored: number(tokens[5])}
	return r, ok
}

// copyID is the deduplication id of a message's copy. It is the same for all deliveries of the message, and differs after
// the stream was recreated.
func (r receipt) copyID() string {
	return fmt.Sprintf("%s.%s.%d.%d", r.stream, r.consumer, r.sequence, r.stored)
}
