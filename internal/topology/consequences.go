package topology

import (
	"fmt"
	"time"
)

// The rules of [Consequences]. No plan or report prints them.
const (
	// ChangeConflicts means that the change is impossible. No setting overrides that.
	ChangeConflicts Rule = "conflict"
	// ChangeLoses means that the change loses or strands messages. It needs delete_non_empty.
	ChangeLoses Rule = "loss"
	// ChangeRepeats means that the change keeps all messages, but may deliver some twice.
	ChangeRepeats Rule = "repeat"
	// ChangeAffectsClients is any other effect on publishers or consumers.
	ChangeAffectsClients Rule = "clients"
	// ChangeLacksReplicas means that a new queue gets fewer replicas than is safe.
	ChangeLacksReplicas Rule = "replicas"
)

// Consequences are the findings about a change of a queue on Kafka, NATS or Redis.
type Consequences []Finding

// StreamCheck is the result of checking a change of a queue on NATS or Redis.
type StreamCheck struct {
	Consequences
	// ExistingObject names a stream, consumer or group that the change would create, but that exists already.
	ExistingObject string
	// NoStream says that the queue uses a stream that is managed elsewhere, and that this stream is missing.
	NoStream bool
	// ActiveClients describes the clients of a queue that the change deletes; "" if it has none.
	ActiveClients string
	// LastPublish is when the stream of that queue last received a message.
	LastPublish time.Time
}

// Addf adds a finding whose effect is in whole sentences.
func (c *Consequences) Addf(rule Rule, format string, args ...any) {
	*c = append(*c, Finding{Rule: rule, Effect: fmt.Sprintf(format, args...)})
}

// AddIf is [Consequences.Addf] if the rule applies.
func (c *Consequences) AddIf(rule Rule, applies bool, format string, args ...any) {
	if applies {
		c.Addf(rule, format, args...)
	}
}

// Advise gives a fix to the losses so far that have none. Without a fix, the advice is to drain the queue.
func (c *Consequences) Advise(fix string) {
	for i, f := range *c {
		if f.Rule == ChangeLoses && f.Fix == "" {
			(*c)[i].Fix = fix
		}
	}
}

// Has reports whether a finding has the rule.
func (c *Consequences) Has(rule Rule) bool { return len(c.Effects(rule)) > 0 }

// Effects returns the effects of a rule's findings.
func (c *Consequences) Effects(rule Rule) (effects []string) {
	for _, f := range *c {
		if f.Rule == rule {
			effects = append(effects, f.Effect)
		}
	}
	return effects
}
