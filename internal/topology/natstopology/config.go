package natstopology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Config is a stream's or consumer's configuration as the JetStream API has it, with fields that this package does not
// know.
type Config map[string]json.RawMessage

// The names of notes, which are the provider's entries in a stream's or consumer's metadata. They record an
// unfinished change on the server, so that the next apply can finish or undo it.
const (
	// RenamingTo is on the old stream of a rename, and RenamedFrom on the new one.
	RenamingTo  = "renaming_to"
	RenamedFrom = "renamed_from"
	// Replacing is on a consumer that is being replaced, and on its replacement. Its value is the old consumer's
	// name.
	Replacing = "replacing"
	// Owner permanently marks a stream or consumer that a Terraform update created. Its value is a random token that is
	// also in the resource's state, so the provider can find the object without knowing its name.
	Owner = "owner"
	// FormerNames permanently lists the names that a stream has had, with spaces between them. Dead letters from before
	// a rename still have those names.
	FormerNames = "former_names"
	// LoweredReplicas is on a stream that got fewer than [DefaultReplicas] by default. Its value is their number.
	LoweredReplicas = "lowered_replicas"
)

// Stranded is a pseudo-setting of a consumer: the number of messages that it will never deliver again.
const Stranded = "stranded_messages"

const (
	notePrefix    = "redeliver."
	capNotePrefix = "capped."
)

// Note returns one of the provider's entries in the metadata; "" if there is none.
func (c Config) Note(name string) string {
	return decode[map[string]string](c["metadata"])[notePrefix+name]
}

// SetNote sets one of the provider's entries in the metadata, or removes it if the value is "".
func (c Config) SetNote(name, value string) {
	if c.Note(name) == value {
		return
	}
	metadata := map[string]string{}
	maps.Copy(metadata, decode[map[string]string](c["metadata"]))
	metadata[notePrefix+name] = value
	if value == "" {
		delete(metadata, notePrefix+name)
	}
	c["metadata"] = encode(metadata)
}

// FormerNames returns the names in the note [FormerNames].
func (c Config) FormerNames() []string { return strings.Fields(c.Note(FormerNames)) }

// AddFormerName adds a name to the note [FormerNames].
func (c Config) AddFormerName(name string) {
	if names := c.FormerNames(); !slices.Contains(names, name) {
		c.SetNote(FormerNames, strings.Join(append(names, name), " "))
	}
}

// HasLoweredReplicas reports whether a stream still has the replicas that it got instead of [DefaultReplicas].
func (c Config) HasLoweredReplicas() bool {
	return c.Note(LoweredReplicas) == strconv.FormatInt(c.Number(Replicas), 10)
}

// Cap is a default that was lowered to a limit of the server, the account or the stream.
type Cap struct{ Wanted, Limit string }

// cappableSettings are the settings whose defaults can exceed a limit.
var cappableSettings = map[string]kind{MaxAckPending: kindLimit, DuplicateWindow: kindDuration}

// Cap lowers a setting to limit, which is in the API's unit, and records both values in a note.
func (c Config) Cap(name string, limit int64) {
	wanted := cmp.Or(c.Capped()[name].Wanted, cappableSettings[name].read(c[name]))
	c[name] = encode(limit)
	c.SetNote(capNotePrefix+name, wanted+" "+cappableSettings[name].read(c[name]))
}

// Capped returns the settings that still have the value that [Config.Cap] gave them.
func (c Config) Capped() map[string]Cap {
	caps := map[string]Cap{}
	for name, kind := range cappableSettings {
		if wanted, limit, ok := strings.Cut(c.Note(capNotePrefix+name), " "); ok && limit == kind.read(c[name]) {
			caps[name] = Cap{wanted, limit}
		}
	}
	return caps
}

// CapWarnings returns a warning for each capped setting. Each warning starts with the parameter object, such as `Stream
// "orders"`.
func (c Config) CapWarnings(object string) (sentences []string) {
	for name, capped := range c.Capped() { // an object has at most one
		sentences = append(sentences, fmt.Sprintf("%s is subject to a limit of NATS, so its %s is %s instead of %s.",
			object, name, capped.Limit, capped.Wanted))
	}
	return sentences
}

// IsDefault reports whether a setting has the provider's default value. A default may be lowered with [Config.Cap] if
// it exceeds a limit of the server.
func IsDefault(s topology.JetStreamSettings, name string) bool {
	defaults := Spec{StreamOptions: StreamOptions{MaxAge: DurationOf(s, MaxAge)}}.Queue()
	return s[name] != "" && s[name] == cmp.Or(defaults.StreamSettings[name], defaults.ConsumerSettings[name])
}

// Number returns a numeric field, or 0 if it sets no limit. For a capped setting it returns the lowered value that the
// server applies.
func (c Config) Number(name string) int64 { return max(0, decode[int64](c[name])) }

// MaxBatch is the most messages that one pull request may ask a consumer for; 0 is no limit.
func (c Config) MaxBatch() int { return int(c.Number("max_batch")) }

// ConsumerLimits are the limits that a stream sets for its consumers, by the names of their settings.
func (c Config) ConsumerLimits() Config { return decode[Config](c["consumer_limits"]) }

// LimitsPending reports whether a stream allows its consumers a lower max_ack_pending than these settings have.
func (c Config) LimitsPending(consumer topology.JetStreamSettings) bool {
	limit := c.ConsumerLimits().Number(MaxAckPending)
	return limit > 0 && limit < LimitOf(consumer, MaxAckPending)
}

// IsSourcing reports whether the server created a consumer for another stream's mirror or source.
func (c Config) IsSourcing() bool { return decode[bool](c["sourcing"]) }

// WithSubjects returns a stream's configuration with other subjects.
func (c Config) WithSubjects(subjects ...string) Config {
	out := maps.Clone(c)
	out[Subjects] = encode(subjects)
	// Drop the transform, because its source must match one of the stream's subjects.
	delete(out, SubjectTransform)
	return out
}

// StartAt makes a new consumer start at a sequence of its stream, or at the first message if that is 0.
func (c Config) StartAt(sequence uint64) {
	delete(c, "opt_start_time")
	c[DeliverPolicy], c["opt_start_seq"] = encode("by_start_sequence"), encode(sequence)
	if sequence == 0 {
		c[DeliverPolicy] = encode(DeliverAll)
	}
}
