package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// HeaderReplayMark holds a [ReplayMark] as JSON.
const HeaderReplayMark = "x-redeliver-replay-for"

// MaxReplayMarkBytes is the size above which a replay omits the mark.
const MaxReplayMarkBytes = 4096

// ReplayMark tells the other groups of a stream that a replayed message did not fail there.
type ReplayMark struct {
	// Topic is the topic in which the message failed. It handles the message, whatever its group is named by then.
	Topic string `json:"topic"`
	// Group is that topic's group at the time of the replay.
	Group string `json:"group"`
	// Skip names the stream's other groups at the time of the replay, except any that may be the group that failed.
	Skip []string `json:"skip"`
	// ListedAt is a time by which all groups in Skip had their names. A group that got its name later is another group.
	ListedAt time.Time `json:"listed_at,omitzero"`
	// Seal ties the mark to one message on one stream, so that a forwarded mark has no effect.
	Seal string `json:"seal"`
}

// SealOf returns the [ReplayMark.Seal] of a message. parts is what identifies the message on its broker.
func SealOf(stream string, parts ...string) string {
	const sealBytes = 12

	hash := sha256.New()
	fmt.Fprintf(hash, "%d:%s", len(stream), stream)
	for _, part := range parts {
		fmt.Fprintf(hash, "%d:%s", len(part), part)
	}
	return hex.EncodeToString(hash.Sum(nil)[:sealBytes])
}

// Encode returns the header's value. It is empty if no group is skipped, or if the mark is too large.
func (m ReplayMark) Encode() string {
	text, err := json.Marshal(m)
	if err != nil || len(m.Skip) == 0 || len(text) > MaxReplayMarkBytes {
		return ""
	}
	return string(text)
}

// ParseReplayMark reads the value of a [HeaderReplayMark]. An unreadable value gives a mark that skips no group.
func ParseReplayMark(value string) ReplayMark {
	var m ReplayMark
	if len(value) > MaxReplayMarkBytes || json.Unmarshal([]byte(value), &m) != nil {
		return ReplayMark{}
	}
	return m
}

// Skips reports whether the mark lists a work queue's group, and is about another topic. seal is computed from the
// message. It compares only names, so the caller must rule out that the failed topic has since taken these names.
func (m ReplayMark) Skips(work ManifestQueue, seal string) bool {
	return m.Seal == seal && m.Topic != "" && m.Topic != work.Name && slices.Contains(m.Skip, work.Reader())
}
