package natstopology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The settings that other packages read, by their names in the JetStream API.
const (
	Subjects         = "subjects"
	Retention        = "retention"
	Storage          = "storage"
	Discard          = "discard"
	Replicas         = "num_replicas"
	MaxAge           = "max_age"
	MaxMessages      = "max_msgs"
	MaxBytes         = "max_bytes"
	MaxMessageSize   = "max_msg_size"
	MaxPerSubject    = "max_msgs_per_subject"
	DuplicateWindow  = "duplicate_window"
	PersistMode      = "persist_mode"
	NoAck            = "no_ack"
	DenyDelete       = "deny_delete"
	DenyPurge        = "deny_purge"
	Sealed           = "sealed"
	Mirror           = "mirror"
	AllowRollup      = "allow_rollup_hdrs"
	AllowCounter     = "allow_msg_counter"
	AllowSchedules   = "allow_msg_schedules"
	DeleteMarkerTTL  = "subject_delete_marker_ttl"
	SubjectTransform = "subject_transform"
	AckPolicy        = "ack_policy"
	AckWait          = "ack_wait"
	MaxAckPending    = "max_ack_pending"
	DeliverPolicy    = "deliver_policy"
	ReplayPolicy     = "replay_policy"
	FilterSubjects   = "filter_subjects"
	MaxDeliver       = "max_deliver"
	BackOff          = "backoff"
	InactiveTimeout  = "inactive_threshold"
	DeliverSubject   = "deliver_subject"
	HeadersOnly      = "headers_only"
	MemoryConsumer   = "mem_storage"
	PriorityPolicy   = "priority_policy"
	PriorityTimeout  = "priority_timeout"
	filterSubjectOld = "filter_subject"
)

// Object is the table of the stream or consumer settings that affect messages, by their API names. Configuration fields
// that are not in the table are left alone.
type Object map[string]setting

type setting struct {
	kind kind
	// isImmutable is true if the server cannot change the setting, or cannot unset it. For a mirror, that
	// depends on the server: see [Config.HasRemovableMirror].
	isImmutable bool
	// consequence tells the user how a different live value affects messages.
	consequence string
}

// kind is the type of a setting's value. It selects the conversion between JSON and text.
type kind uint8

const (
	kindText kind = iota
	kindFlag
	kindLimit
	kindDuration
	kindList
	kindDurations
	kindDocument
	// kindNote is not a JetStream setting, but an entry that the provider stores in the object's metadata.
	kindNote
	// kindObserved is live state and not configuration, so it is neither read nor written.
	kindObserved
)

// Stream describes the settings of streams.
var Stream = Object{
	Subjects: {
		kindList, false,
		"The stream stores only the listed subjects, and the consumer receives all of them. Other publishes fail.",
	},
	Retention: {
		kindText, true,
		`With "limits", acked messages stay, and a new consumer or a replay repeats them. With "interest", ` +
			"messages are dropped while there is no consumer.",
	},
	Storage: {kindText, true, "A stream in memory loses its messages when the server restarts."},
	Discard: {
		kindText, false,
		"With \"old\", a full stream deletes its oldest messages, also unacked ones, instead of refusing new ones.",
	},
	Replicas: {
		kindLimit, false, "The number of replicas decides how many servers can fail without an outage or a loss.",
	},
	MaxAge:         {kindDuration, false, "The server deletes older messages, also those that wait for a retry."},
	MaxMessages:    {kindLimit, false, "The stream is full when it holds this many messages."},
	MaxBytes:       {kindLimit, false, "The stream is full when it holds this many bytes."},
	MaxMessageSize: {kindLimit, false, "The stream refuses larger messages, headers included."},
	MaxPerSubject: {
		kindLimit, false,
		"The server deletes the oldest messages of a subject beyond this number, also unacked ones. With " +
			"discard_new_per_subject, it refuses new ones instead.",
	},
	DuplicateWindow: {kindDuration, false, "A message that is published again after this time is stored twice."},
	PersistMode: {
		kindText, true, "With \"async\", the server confirms messages before it writes them, and a crash loses them.",
	},
	NoAck:            {kindFlag, false, "The server confirms no message, so every publish times out."},
	Sealed:           {kindFlag, true, "A sealed stream takes no new messages."},
	DenyDelete:       {kindFlag, true, "Single messages cannot be deleted, so a replay cannot remove them."},
	DenyPurge:        {kindFlag, true, "The stream cannot be purged."},
	AllowRollup:      {kindFlag, false, "One message with a rollup header deletes all earlier messages."},
	AllowMessageTTL:  {kindFlag, true, "A message with a TTL header expires, also while it waits for a retry."},
	SubjectTransform: {kindDocument, false, "Messages are stored under other subjects than they were published to."},
	Mirror:           {kindDocument, true, "A mirror takes no published messages."},
	AllowCounter:     {kindFlag, true, "A counter stream refuses ordinary messages."},
	DeleteMarkerTTL:  {kindDuration, false, "When a subject's last message expires, the server adds an empty message."},
	AllowSchedules: {
		kindFlag, true,
		"The server repeats a message with a schedule header. The stream must also allow rollups, and delete its " +
			"oldest messages at a limit.",
	},
	RenamingTo: {
		kindNote, false, "A rename was interrupted, and the named stream may have some of the messages.",
	},
}

// Consumer describes the settings of consumers. max_batch is not among them, because a server with
// max_request_batch sets it.
var Consumer = Object{
	AckPolicy: {
		kindText, true, "Without explicit acks, the server drops messages that failed or still wait for a retry.",
	},
	AckWait: {
		kindDuration, false,
		"Messages of a crashed consumer come back after another time, and waiting retries shift by the difference.",
	},
	MaxAckPending:  {kindLimit, false, "Deliveries stop when this many messages are unacked or wait for a retry."},
	DeliverPolicy:  {kindText, false, "The policy applies only when the consumer is created."},
	ReplayPolicy:   {kindText, true, "With \"original\", a backlog is delivered only as fast as it was published."},
	FilterSubjects: {kindList, false, "The consumer receives other subjects, and skips messages outside its filter."},
	MaxDeliver: {
		kindLimit, false, "After this many deliveries a message is stuck. It is neither redelivered nor dead-lettered.",
	},
	BackOff:           {kindDurations, false, "BackOff is added to the delay of each retry, and replaces ack_wait."},
	InactiveTimeout:   {kindDuration, false, "The server deletes the idle consumer with its retry counts."},
	DeliverSubject:    {kindText, true, "A push consumer cannot be pulled from."},
	HeadersOnly:       {kindFlag, false, "Handlers and dead letters get no message bodies."},
	MemoryConsumer:    {kindFlag, true, "A restart loses the consumer with its retry counts and delays."},
	"max_expires":     {kindDuration, false, "The server refuses pull requests that wait longer."},
	MaxBytes:          {kindLimit, false, "The server refuses pull requests for more bytes."},
	"priority_groups": {kindList, false, "The server refuses pull requests that name no priority group."},
	PriorityPolicy:    {kindText, false, "The server prefers some pull requests to others."},
	PriorityTimeout:   {kindDuration, false, "The server keeps an idle client pinned for this long."},
	Replacing: {
		kindNote, false,
		"A replacement of the consumer was interrupted, and may have left a second consumer.",
	},
	Stranded: {kindObserved, false, "These messages reached max_deliver, and only a new consumer receives them."},
}

// IsImmutable reports whether only recreating the object repairs a setting.
func (o Object) IsImmutable(name string) bool { return o[name].isImmutable }

// NeedsNewConsumer reports whether only a new consumer removes these differences.
func NeedsNewConsumer(differences []topology.Difference, isWorkQueue bool) bool {
	return slices.ContainsFunc(differences, func(d topology.Difference) bool {
		return Consumer.IsImmutable(d.Key) || d.Key == Stranded || d.Key == FilterSubjects && isWorkQueue
	})
}

// Read returns the settings of a configuration in canonical form. Unset ones are absent, however the server spells
// them. If [Config.Cap] lowered a default to fit a limit, Read returns the original default, so that it does not show
// as drift.
func (o Object) Read(config Config) topology.JetStreamSettings {
	out := topology.JetStreamSettings{}
	for name, s := range o {
		out[name] = s.kind.read(config[name])
		if s.kind == kindNote {
			out[name] = config.Note(name)
		}
	}
	for name, c := range config.Capped() {
		out[name] = c.Wanted
	}
	if _, hasFilters := o[FilterSubjects]; hasFilters {
		out[FilterSubjects] = cmp.Or(out[FilterSubjects], kindText.read(config[filterSubjectOld]))
	}
	if out[PersistMode] == "default" {
		delete(out, PersistMode)
	}
	return withoutUnset(out)
}

// Write returns a copy of the base configuration with the settings applied. For an update, pass the live configuration,
// because the server resets omitted fields.
func (o Object) Write(base Config, settings topology.JetStreamSettings) Config {
	out := Config{}
	maps.Copy(out, base)
	for name, s := range o {
		switch {
		case s.kind == kindNote:
			out.SetNote(name, settings[name])
		case s.kind == kindObserved, name == DeliverPolicy && base != nil:
		case settings[name] == "":
			delete(out, name)
		case s.kind == kindDocument:
		default:
			out[name] = s.kind.write(settings[name])
		}
		out.SetNote(capNotePrefix+name, "")
	}
	if !out.HasLoweredReplicas() {
		out.SetNote(LoweredReplicas, "")
	}
	// The server accepts this flag only together with max_msgs_per_subject, which no spec sets.
	delete(out, "discard_new_per_subject")
	if _, hasFilters := o[FilterSubjects]; hasFilters {
		delete(out, filterSubjectOld)
		// Write "no limit" as -1, because the server defaults an omitted max_ack_pending to 1,000.
		out[MaxAckPending] = kindLimit.write(cmp.Or(settings[MaxAckPending], "-1"))
	}
	return out
}

// Diff lists the settings whose live value differs from the wanted value, sorted by name.
func (o Object) Diff(want, live topology.JetStreamSettings) []topology.Difference {
	var out []topology.Difference
	for _, name := range slices.Sorted(maps.Keys(o)) {
		if want[name] != live[name] {
			out = append(out, topology.Difference{
				Key: name, Want: want[name], Live: live[name], Meaning: topology.ChangesBehaviour,
				Explanation: o.explain(name, want, live), Loss: topology.LossIf(deletesMore(name, want, live)),
			})
		}
	}
	return out
}

// explain says how the live value of a setting affects messages.
func (o Object) explain(name string, want, live topology.JetStreamSettings) string {
	s := o[name]
	isStreamLimit := live[Discard] != "" && (name == MaxMessages || name == MaxBytes)

	switch {
	case live[name] == "" && name != Subjects && name != FilterSubjects:
		return cmp.Or(withoutSetting[name], "The setting no longer affects messages.")
	case name == MaxAge:
		return "The server deletes messages after " + topology.ShowDuration(DurationOf(live, name)) +
			", also those that are stored or wait for a retry."
	case name == Discard && live[name] == DiscardNew:
		return "A full stream refuses new messages."
	case name == Replicas && want[name] != "":
		return explainReplicas(LimitOf(want, name), LimitOf(live, name))
	case name == Storage && live[name] == StorageFile:
		return "The stream writes its messages to disk."
	case isStreamLimit && live[Discard] == DiscardNew:
		return s.consequence + " It then refuses new messages."
	case isStreamLimit:
		return s.consequence + " It then deletes its oldest messages, also unacked ones."
	default:
		return s.consequence
	}
}

// withoutSetting has the effect of a limit that is not set.
var withoutSetting = map[string]string{
	MaxAge:          "Messages do not expire.",
	MaxMessages:     "The stream holds any number of messages.",
	MaxBytes:        "Only the server limits the number of bytes.",
	MaxMessageSize:  "Only the server limits the size of a message.",
	MaxAckPending:   "Any number of messages can be unacked or wait for a retry.",
	MaxDeliver:      "The server redelivers a message any number of times.",
	InactiveTimeout: "The server keeps an idle consumer.",
	BackOff:         "Retries wait only their own delay.",
}

// deletesMore reports whether the live value of a setting deletes messages that the wanted value keeps.
func deletesMore(name string, want, live topology.JetStreamSettings) bool {
	if live[name] == "" {
		return false
	}

	switch name {
	case MaxAge:
		return want[name] == "" || DurationOf(live, name) < DurationOf(want, name)
	case MaxMessages, MaxBytes, MaxPerSubject:
		isLower := want[name] == "" || LimitOf(live, name) < LimitOf(want, name)
		return isLower && (live[Discard] == "old" || name == MaxPerSubject)
	case Discard:
		return live[name] != DiscardNew && live[MaxMessages]+live[MaxBytes] != ""
	case Storage:
		return live[name] == StorageMemory
	case Retention:
		return live[name] == RetentionInterest
	case FilterSubjects:
		isKept := func(subject string) bool {
			return slices.ContainsFunc(FilterOf(live), func(filter string) bool { return Covers(filter, subject) })
		}
		return slices.ContainsFunc(FilterOf(want), func(subject string) bool { return !isKept(subject) })
	}
	return slices.Contains([]string{PersistMode, AllowRollup, AllowMessageTTL, AckPolicy}, name)
}

// explainReplicas compares two replica counts. A stream works while a majority of its replicas does.
func explainReplicas(want, live int64) string {
	if live == 1 {
		return fmt.Sprintf("Each message is on 1 server instead of %d. The stream stops while that server is down, "+
			"and loses its messages with that server's storage.", want)
	}
	return fmt.Sprintf("Each message is on %d servers instead of %d. The stream stops unless %d of them are up.",
		live, want, live/2+1)
}

// validate refuses a setting that is unknown or not in canonical form.
func (o Object) validate(settings topology.JetStreamSettings) error {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		s, known := o[name]
		if value := settings[name]; !known || value == "" || s.kind.read(s.kind.write(value)) != value {
			return fmt.Errorf("setting %q is unknown or has the invalid value %q; export the manifest from Terraform again", name, value)
		}
	}
	return nil
}

func (k kind) read(raw json.RawMessage) string {
	switch k {
	case kindText, kindNote:
		return decode[string](raw)
	case kindFlag:
		if decode[bool](raw) {
			return "true"
		}
	case kindLimit:
		return limitText(decode[int64](raw))
	case kindDuration:
		return durationText(decode[time.Duration](raw))
	case kindList:
		return listText(decode[[]string](raw))
	case kindDurations:
		return topology.JoinDurations(decode[[]time.Duration](raw))
	case kindDocument:
		if string(raw) != "null" {
			return string(raw)
		}
	}
	return ""
}

// write encodes a value. It has no case for kindDocument: no spec sets such a value, and [Object.Write] keeps it.
func (k kind) write(value string) json.RawMessage {
	switch k {
	case kindFlag:
		return encode(value == "true")
	case kindLimit:
		n, _ := strconv.ParseInt(value, 10, 64)
		return encode(n)
	case kindDuration:
		d, _ := topology.ParseDuration(value)
		return encode(d)
	case kindList:
		return encode(strings.Fields(value))
	case kindDurations:
		var all []time.Duration
		for text := range strings.SplitSeq(value, ",") {
			d, _ := topology.ParseDuration(strings.TrimSpace(text))
			all = append(all, d)
		}
		return encode(all)
	default:
		return encode(value)
	}
}

type field interface {
	string | bool | int64 | uint64 | time.Duration | []string | []time.Duration | map[string]string | Config
}

// decode returns the zero value for an absent field.
func decode[T field](raw json.RawMessage) (value T) {
	_ = json.Unmarshal(raw, &value)
	return value
}

func encode[T field](value T) json.RawMessage {
	raw, _ := json.Marshal(value) // these types always encode
	return raw
}

func limitText(n int64) string {
	if n <= 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

func durationText(d time.Duration) string {
	if d <= 0 {
		return ""
	}
	return topology.FormatDuration(d)
}

// listText joins with spaces, which no subject contains.
func listText(items []string) string { return strings.Join(slices.Sorted(slices.Values(items)), " ") }

func withoutUnset(s topology.JetStreamSettings) topology.JetStreamSettings {
	maps.DeleteFunc(s, func(_, value string) bool { return value == "" })
	return s
}

// DurationOf returns a setting that is a duration; 0 if it is unset.
func DurationOf(s topology.JetStreamSettings, name string) time.Duration {
	d, _ := topology.ParseDuration(s[name])
	return d
}

// LimitOf returns a setting that is a number; 0 if there is no limit.
func LimitOf(s topology.JetStreamSettings, name string) int64 {
	n, _ := strconv.ParseInt(s[name], 10, 64)
	return n
}

// ListOf returns a setting that is a list of subjects.
func ListOf(s topology.JetStreamSettings, name string) []string { return strings.Fields(s[name]) }

// FilterOf returns the subjects that a consumer receives.
func FilterOf(consumer topology.JetStreamSettings) []string {
	return strings.Fields(cmp.Or(consumer[FilterSubjects], ">"))
}

// TakesPublishes reports whether publishers can add messages to a stream with these settings.
func TakesPublishes(s topology.JetStreamSettings) bool { return s[Subjects] != "" && s[Sealed] == "" }
