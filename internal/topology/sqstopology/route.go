package sqstopology

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// fifoID matches a valid message group id or deduplication id.
var fifoID = regexp.MustCompile(`^[!-~]{1,128}$`)

// route validates a new message and returns its destination, the work queue. SQS assigns its own message id and records
// the time of sending, so the publisher's id becomes a message attribute, and no attribute is needed for the message's
// age.
func route(m *topology.Manifest, p topology.Publishing) (topology.Destination, error) {
	r := topology.Destination{Queue: m.WorkQueue.Name, RoutingKey: cmp.Or(p.OrderingKey, p.MessageGroup)}
	attributes := Attributes(m.WorkQueue.Attributes)
	if len(p.Body) == 0 || !utf8.Valid(p.Body) || bytes.ContainsFunc(p.Body, forbiddenInBody) {
		return r, fmt.Errorf("%w: SQS needs a body of UTF-8 text that is not empty and has no control characters; encode binary data, for example as base64",
			topology.ErrInvalidMessage)
	}
	switch {
	case p.MessageGroup == "":
	case p.MessageGroup != r.RoutingKey:
		return r, fmt.Errorf("%w: MessageGroup %q differs from OrderingKey %q, which is the group on a FIFO queue; "+
			"leave MessageGroup empty", topology.ErrInvalidMessage, p.MessageGroup, p.OrderingKey)
	case !fifoID.MatchString(p.MessageGroup):
		return r, fmt.Errorf("%w: MessageGroup is %q; use at most 128 ASCII letters, digits and punctuation marks",
			topology.ErrInvalidMessage, p.MessageGroup)
	}
	if m.WorkQueue.Type == FIFO {
		if !fifoID.MatchString(p.OrderingKey) || !fifoID.MatchString(p.ID) {
			return r, fmt.Errorf("%w: OrderingKey is %q and ID is %q; on a FIFO queue use at most 128 ASCII letters, digits and punctuation marks for each",
				topology.ErrInvalidMessage, p.OrderingKey, p.ID)
		}
		if !p.Generated {
			r.DeduplicationID = deduplicationID(p)
		} else if attributes[AttrContentBasedDedup] != "true" {
			r.DeduplicationID = p.ID
		}
	}
	maxDelay := min(MaxQueueDelay, topology.MaxWaitAge(attributes.Retention())).Truncate(time.Second)
	if p.Delay > maxDelay {
		return r, fmt.Errorf("%w of %s: SQS delays a message by at most %s, and only within the queue's retention; use at most %s",
			topology.ErrUnsupportedDelay, p.Delay, MaxQueueDelay, maxDelay)
	}
	if p.Delay > attributes.Delay() { // a message's delay replaces the queue's, and must not shorten it
		r.Delay = topology.RoundUp(p.Delay, time.Second)
	}
	carryRefusedTexts(p.Headers)
	p.Headers[topology.HeaderMessageID] = p.ID
	return r, nil
}

// deduplicationID covers a message's content too, because an application may give different messages one id, such as
// an order's number. SQS would confirm the later ones and drop them.
func deduplicationID(p topology.Publishing) string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q%q%q%q", p.ID, p.OrderingKey, p.RoutingKey, p.Type)
	hash.Write(p.Body)
	return hex.EncodeToString(hash.Sum(nil))
}

// carryRefusedTexts moves the headers that are empty or have control characters to [topology.HeaderFields].
func carryRefusedTexts(headers map[string]any) {
	for name, value := range headers {
		text, isText := value.(string)
		data, isBytes := value.([]byte)
		if isBytes && len(data) == 0 ||
			isText && (text == "" || !utf8.ValidString(text) || strings.ContainsFunc(text, forbiddenInBody)) {
			headers[topology.HeaderFields] = topology.CarryHeader(headers[topology.HeaderFields], name, text)
			delete(headers, name)
		}
	}
}

func forbiddenInBody(r rune) bool {
	return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
}
