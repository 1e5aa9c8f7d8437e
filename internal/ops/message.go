package ops

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// BodyPreviewBytes is how many bytes of a body are shown unless the user asks for the full body.
const BodyPreviewBytes = 2048

// Message is a message of a dead-letter queue or a parked queue, or a waiting retry.
type Message struct {
	redeliver.DeadMessage
	// Group is its message group, on a broker that has groups.
	Group string
	// HasCursor says that the queue must list the message in the cursor of its Partition if a replay skips it.
	HasCursor bool
	Partition int32
	// PossibleQueues are the queues that it may have failed in, if it records only a route that reaches several.
	PossibleQueues []string
	// BodyField names the field of a Redis stream entry that is shown as the body, if that choice is a guess.
	BodyField string
	// MayHaveFailedLater says that FailedAt is only a lower bound.
	MayHaveFailedLater bool
	// Record returns the message as it is exported.
	Record func() jsonl.Record
	// Wait is set only for a waiting retry.
	Wait *Wait

	schemas []Schema
	// stored is the message in its broker's own type.
	stored any
	// failedIn is set by the scan of a [TopicSet], if the message's topic is known.
	failedIn *topology.Manifest
	// isUndecided says that a filter has left the message out, because it lacks what the filter needs.
	isUndecided bool
	// isSearched says that a filter has searched the message for a text.
	isSearched bool
	// listedID is the id by which a filter has selected the message. A copy can have another ID.
	listedID string
}

// fields returns the headers, plus the field that was guessed to be the body, so that filters do not depend on the
// guess.
func (msg *Message) fields() map[string]any {
	if msg.BodyField == "" {
		return msg.Headers
	}
	fields := map[string]any{msg.BodyField: string(msg.Body)}
	maps.Copy(fields, msg.Headers)
	return fields
}

// NewMessage returns a message of the manifest's topic. FailedAt defaults to FirstSeen.
func NewMessage(m topology.Manifest, dead redeliver.DeadMessage) Message {
	dead.Topic = m.Topic
	msg := Message{DeadMessage: dead}
	msg.inferOriginFromRoutes(m)
	if msg.FailedAt.IsZero() {
		msg.FailedAt = msg.FirstSeen
	}
	return msg
}

// MessageView is a message as JSON.
type MessageView struct {
	ID                 string         `json:"id"`
	Key                string         `json:"key"`
	Reason             string         `json:"reason"`
	Cause              string         `json:"cause,omitempty"`
	Error              string         `json:"error,omitempty"`
	Attempts           int            `json:"attempts,omitempty"`
	Deaths             int64          `json:"deaths,omitempty"`
	OriginalQueue      string         `json:"original_queue,omitempty"`
	OriginalExchange   string         `json:"original_exchange,omitempty"`
	OriginalRoutingKey string         `json:"original_routing_key,omitempty"`
	Group              string         `json:"group,omitempty"`
	FailedAt           *time.Time     `json:"set_aside_at,omitempty"`
	FirstSeen          *time.Time     `json:"first_seen,omitempty"`
	Timestamp          *time.Time     `json:"timestamp,omitempty"`
	Type               string         `json:"type,omitempty"`
	ContentType        string         `json:"content_type,omitempty"`
	ContentEncoding    string         `json:"content_encoding,omitempty"`
	CorrelationID      string         `json:"correlation_id,omitempty"`
	AppID              string         `json:"app_id,omitempty"`
	ReplyTo            string         `json:"reply_to,omitempty"`
	Priority           uint8          `json:"priority,omitempty"`
	Expiration         string         `json:"expiration,omitempty"`
	UserID             string         `json:"user_id,omitempty"`
	Tombstone          bool           `json:"tombstone,omitempty"`
	Wait               *Wait          `json:"waiting,omitempty"`
	Headers            map[string]any `json:"headers"`
	// ListedID is the id that the filter lists, if the message has another ID by now.
	ListedID string `json:"listed_id,omitempty"`
	BodyView
	// Decoded is the content of a compressed or binary body. BodyView always describes the body as it is stored.
	Decoded *DecodedView `json:"decoded,omitempty"`
}

// DecodedView is [Decoded] as JSON. If OverLimit is set, Size counts only the part that was decoded.
type DecodedView struct {
	Encoding  string `json:"encoding"`
	OverLimit bool   `json:"over_limit,omitempty"`
	BodyView
}

// BodyView is a body as JSON, in one of three forms.
type BodyView struct {
	Size          int             `json:"size"`
	BodyJSON      json.RawMessage `json:"body_json,omitempty"`
	BodyText      *string         `json:"body_text,omitempty"`
	BodyBase64    string          `json:"body_base64,omitempty"`
	BodyTruncated bool            `json:"body_truncated,omitempty"`
}

// isJSONTime reports whether JSON can encode a time, which needs a year from 0 to 9999. Later years occur if a
// publisher's timestamp in milliseconds is read as seconds, which gives about the year 58,000.
func isJSONTime(t time.Time) bool { return t.Year() >= 0 && t.Year() <= 9999 }

func timeOrNil(t time.Time) *time.Time {
	t = t.UTC()
	if t.IsZero() || !isJSONTime(t) {
		return nil
	}
	return &t
}

// NewMessageView returns the JSON form of a message. It truncates the body unless full is set.
func NewMessageView(msg *Message, full bool) MessageView {
	key := msg.Key()
	msg = msg.redacted()

	v := MessageView{
		ID: msg.ID, Key: key, Reason: msg.Reason, Cause: msg.Cause, Attempts: msg.Attempts, Deaths: msg.DeathCount,
		OriginalQueue:    msg.OriginalQueue,
		OriginalExchange: msg.OriginalExchange, OriginalRoutingKey: msg.OriginalRoutingKey, Group: msg.Group,
		FailedAt: timeOrNil(msg.FailedAt), FirstSeen: timeOrNil(msg.FirstSeen), Timestamp: timeOrNil(msg.Timestamp),
		Type: msg.Type, ContentType: msg.ContentType, ContentEncoding: msg.ContentEncoding, CorrelationID: msg.CorrelationID, AppID: msg.AppID,
		Headers: readableHeaders(msg.Headers), BodyView: newBodyView(msg.Body, full), Tombstone: msg.Tombstone,
		Wait: msg.Wait, ReplyTo: msg.ReplyTo, Priority: msg.Priority, Expiration: msg.Expiration, UserID: msg.UserID,
	}
	if msg.listedID != msg.ID {
		v.ListedID = msg.listedID
	}
	if msg.LastError != msg.Reason {
		v.Error = msg.LastError
	}
	if d := msg.Decoded(); d != nil {
		v.Decoded = &DecodedView{d.Encoding, d.Truncated, newBodyView(d.Body, full)}
		v.Decoded.BodyTruncated = v.Decoded.BodyTruncated || d.Truncated
	}
	return v
}

func newBodyView(body []byte, full bool) BodyView {
	v := BodyView{Size: len(body)}
	switch {
	case (full || len(body) <= BodyPreviewBytes) && IsEmbeddableJSON(body):
		v.BodyJSON = body
	case utf8.Valid(body):
		text, isTruncated := TruncateText(string(body), full)
		v.BodyText, v.BodyTruncated = &text, isTruncated
	default:
		v.BodyTruncated = !full && len(body) > BodyPreviewBytes
		if v.BodyTruncated {
			body = body[:BodyPreviewBytes]
		}
		v.BodyBase64 = base64.StdEncoding.EncodeToString(body)
	}
	return v
}

// maxBodyDepth is the maximum nesting depth of a body that is shown as JSON. Indentation grows quadratically with
// depth, and both encoding/json and jq reject a whole document if a part is too deep.
const maxBodyDepth = 100

// IsEmbeddableJSON says whether a body is JSON that can be part of the output.
func IsEmbeddableJSON(body []byte) bool {
	if !json.Valid(body) || !utf8.Valid(body) {
		return false
	}
	tokens := json.NewDecoder(bytes.NewReader(body))
	tokens.UseNumber() // otherwise a number that overflows float64 stops the decoder
	for level := 0; level <= maxBodyDepth; {
		switch token, err := tokens.Token(); {
		case err != nil: // end of input
			return true
		case token == json.Delim('['), token == json.Delim('{'):
			level++
		case token == json.Delim(']'), token == json.Delim('}'):
			level--
		}
	}
	return false
}

// TruncateText truncates text to [BodyPreviewBytes] bytes at a character boundary, unless full is set. It reports
// whether it truncated.
func TruncateText(text string, full bool) (string, bool) {
	if full || len(text) <= BodyPreviewBytes {
		return text, false
	}
	text = text[:BodyPreviewBytes]
	for len(text) > 0 && !utf8.ValidString(text) {
		text = text[:len(text)-1]
	}
	return strings.Clone(text), true
}

// readableHeaders converts header values, at any depth, for expressions and JSON. Bytes become strings, and a time that
// JSON cannot encode becomes a number.
func readableHeaders(headers map[string]any) map[string]any {
	return MapScalars(headers, readableScalar).(map[string]any)
}

func readableScalar(value any) any {
	switch v := value.(type) {
	case []byte:
		if utf8.Valid(v) {
			return string(v)
		}
	case time.Time:
		if !isJSONTime(v) {
			return v.Unix()
		}
	}
	return value
}

// HeaderText formats a header's value: a string unchanged, a time as RFC 3339, anything else as JSON.
func HeaderText(value any) string {
	switch v := value.(type) {
	case string, []byte:
		return topology.HeaderText(v)
	case time.Time:
		return v.UTC().Format(time.RFC3339)
	}
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}
