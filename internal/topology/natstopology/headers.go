package natstopology

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Headers that the server acts on.
const (
	// HeaderMessageID is the id by which a stream drops duplicates.
	HeaderMessageID = "Nats-Msg-Id"
	// HeaderExpectedStream makes the server refuse a message that another stream would store.
	HeaderExpectedStream = "Nats-Expected-Stream"
)

// Headers of the server's answers to a pull request or an ack.
const (
	HeaderStatus          = "Status"
	HeaderDescription     = "Description"
	HeaderPendingMessages = "Nats-Pending-Messages"
)

// Consumer settings that a pulling client acts on. AckExplicit is a value of ack_policy.
const (
	MaxExpires     = "max_expires"
	PriorityGroups = "priority_groups"
	AckExplicit    = "explicit"
)

// IsServerHeader reports whether the server may act on a header. A republished message, such as a dead letter, must not
// carry it.
func IsServerHeader(name string) bool {
	const prefix = "Nats-"
	return len(name) > len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
}

// PrefixCarried starts the names that [CopyName] gives to the server's headers.
const PrefixCarried = "x-redeliver-nats-"

// CopyName returns a header's name on a republished message. A header of the server is renamed, so that the server does
// not act on it again. The name is "" if the header concerns only one attempt to publish.
func CopyName(name string) string {
	if !IsServerHeader(name) {
		return name
	}
	name = strings.ToLower(name[len("Nats-"):])
	if name == "msg-id" || strings.HasPrefix(name, "expected-") || strings.HasPrefix(name, "batch-") {
		return ""
	}
	return PrefixCarried + name
}

// Headers returns the headers in which a convention keeps a message's history on NATS.
func Headers(c topology.Convention) topology.Headers {
	if c == topology.Shove {
		return topology.Headers{RetryCount: "Shove-Retry-Count", Error: "Shove-Death-Reason", OriginalQueue: "Shove-Original-Queue"}
	}
	return c.Headers()
}

// HeaderUnreadable holds, as a quoted string, the header block of a stored message that is malformed.
const HeaderUnreadable = "x-redeliver-unreadable-headers"

// DecodeHeaders returns a message's id, and its headers as a handler gets them: a string each, or a []any of strings if
// a name repeats. A republished message has a new Nats-Msg-Id and keeps its original id in [topology.HeaderMessageID],
// so that header takes precedence.
func DecodeHeaders(wire map[string][]string) (id string, headers map[string]any) {
	for name, values := range wire {
		if name == HeaderMessageID || len(values) == 0 {
			continue
		}
		if headers == nil {
			headers = make(map[string]any, len(wire))
		}
		if len(values) == 1 {
			headers[name] = values[0]
			continue
		}
		list := make([]any, len(values))
		for i, value := range values {
			list[i] = value
		}
		headers[name] = list
	}
	if ids := wire[HeaderMessageID]; len(ids) > 0 {
		id = ids[0]
	}
	return cmp.Or(topology.HeaderText(headers[topology.HeaderMessageID]), id), headers
}

// EncodeHeaders converts headers to text. If id is not empty, it becomes the Nats-Msg-Id. The server's headers get
// their [CopyName].
func EncodeHeaders(id string, headers map[string]any) (map[string][]string, error) {
	wire := make(map[string][]string, len(headers)+1)
	for name, value := range headers {
		if IsServerHeader(name) {
			if name = CopyName(name); name == "" || sanitiseName(name) != name || headers[name] != nil {
				continue
			}
		}
		if name == "" || sanitiseName(name) != name {
			return nil, fmt.Errorf("header %q: NATS does not allow this name; use ASCII letters, digits and any of %s", name, namePunctuation)
		}
		for _, value := range topology.AsList(value) {
			text, ok := topology.ScalarText(value)
			if !ok {
				return nil, fmt.Errorf("header %q: NATS has no header for a %T; use text or a number", name, value)
			}
			wire[name] = append(wire[name], oneLine(text))
		}
	}
	if id != oneLine(id) {
		return nil, changedIDError(id)
	}
	if id != "" {
		wire[HeaderMessageID] = []string{id}
	}
	return wire, nil
}

func changedIDError(id string) error {
	return fmt.Errorf("id %q: NATS would change it; remove line breaks and surrounding spaces", id)
}

// CopyHeaders returns the headers of a dead letter: the original headers, minus the names in unset, plus the
// entries of set. It adds the message's id and the queue that it failed in.
func CopyHeaders(id, failedIn string, original, set map[string]any, unset []string) map[string]any {
	headers := make(map[string]any, len(original)+len(set)+2)
	if id != "" {
		headers[topology.HeaderMessageID] = id
	}
	for name, value := range original {
		headers[sanitiseName(name)] = value // other clients allow more names than nats.go
	}
	for _, name := range unset {
		delete(headers, name)
	}
	for name, value := range set {
		if value != "" {
			headers[name] = value
		}
	}
	headers[topology.HeaderFailedIn] = failedIn
	return headers
}

const namePunctuation = "!#$%&'*+-.^_`|~"

// sanitiseName replaces the characters that a header's name cannot have.
func sanitiseName(name string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune(namePunctuation, r) {
			return r
		}
		return '_'
	}, name)
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// oneLine returns a header value as a receiver sees it: line breaks become spaces, and the ends are trimmed.
func oneLine(text string) string { return strings.Trim(lineBreaks.Replace(text), " \t") }

// SealOf returns a message's [topology.ReplayMark.Seal]. Each publish of a replay has its own id.
func SealOf(stream string, wire map[string][]string, body []byte) string {
	return topology.SealOf(stream, strings.Join(wire[HeaderMessageID], " "), string(body))
}
