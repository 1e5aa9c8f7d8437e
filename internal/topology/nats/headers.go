package nats

import (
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

// IsServerHeader reports whether the server may act on a header. A copy must not carry it.
func IsServerHeader(name string) bool {
	const prefix = "Nats-"
	return len(name) > len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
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
