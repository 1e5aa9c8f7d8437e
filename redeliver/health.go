package redeliver

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// HealthStatus summarises the health of a consumer or, as [PublisherHealth] describes, of a publisher.
type HealthStatus string

// The statuses, from good to bad.
const (
	// HealthOK: subscribed, nothing unusual.
	HealthOK HealthStatus = "ok"
	// HealthDegraded: the consumer works but needs attention; see Reasons.
	HealthDegraded HealthStatus = "degraded"
	// HealthDown: the consumer receives no messages. It is not started, reconnecting, shutting down or closed.
	HealthDown HealthStatus = "down"
)

// Health is a snapshot of a consumer's or publisher's health. It is cheap to get, and encodes as JSON.
type Health struct {
	// Status is the overall status.
	Status HealthStatus `json:"status"`
	// Topic is the consumer's topic; a group of several topics has none.
	Topic string `json:"topic,omitempty"`
	// Reasons explain to an operator why the status is not ok. It is empty if the status is ok.
	Reasons []string `json:"reasons,omitempty"`
	// Errors are the failures behind Reasons, such as a broker's answer. JSON omits them, because probes need no token.
	Errors []error `json:"-"`
	// Since is when the current subscription began, or the last one ended. It is zero before the first. For a
	// publisher, it is when its attempts began to fail, and zero while they succeed.
	Since time.Time `json:"since,omitzero"`
	// Policy is the digest of the manifest in use: see [Manifest.Policy]. A group of several topics has none.
	Policy string `json:"policy,omitempty"`
	// Paused is true if that manifest or an operator pauses the consumer. The status is then degraded.
	Paused bool `json:"paused,omitempty"`
	// Parts are the consumers that a group or a sharded topic is made of; empty for a single one.
	Parts []Health `json:"parts,omitempty"`
}

// HealthReporter reports its health. Consumers and groups implement it, and [PublisherHealth] returns one.
type HealthReporter interface {
	// Health returns the current health. It does not block.
	Health() Health
}

// Err returns nil unless the consumer is down. Use it for a readiness probe: a degraded consumer is ready, and a
// restart would not help it. Do not use it for a liveness probe, because a consumer reconnects by itself after a broker
// outage.
func (h Health) Err() error {
	if h.Status != HealthDown {
		return nil
	}
	text := string(h.Status)
	if len(h.Reasons) > 0 {
		text += ": " + strings.Join(h.Reasons, "; ")
	}
	for _, err := range h.Errors {
		text += ": " + err.Error()
	}
	if h.Topic != "" {
		text = fmt.Sprintf("topic %q: %s", h.Topic, text)
	}
	return errors.New(text)
}

// Level returns the status as a number for a metric: 0 for ok, 1 for degraded, and 2 for down or an unknown status.
func (s HealthStatus) Level() int {
	switch s {
	case HealthOK:
		return 0
	case HealthDegraded:
		return 1
	default:
		return 2
	}
}

// JoinHealth combines the health of several parts. The result has their worst status, their reasons prefixed with their
// topics, their errors, and their latest Since. With no parts, the status is ok.
func JoinHealth(topic string, parts ...Health) Health {
	combined := Health{Status: HealthOK, Topic: topic, Parts: parts}
	for _, part := range parts {
		if part.Status.Level() > combined.Status.Level() {
			combined.Status = part.Status
		}
		for _, reason := range part.Reasons {
			if part.Topic != "" && part.Topic != topic {
				reason = part.Topic + ": " + reason
			}
			combined.Reasons = append(combined.Reasons, reason)
		}
		combined.Errors = append(combined.Errors, part.Errors...)
		if part.Since.After(combined.Since) {
			combined.Since = part.Since
		}
	}
	return combined
}
