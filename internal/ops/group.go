package ops

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"
)

const (
	// groupIDLength is the number of hexadecimal digits in a group's id.
	groupIDLength = 12
	// groupText is how many bytes of each text count towards a group.
	groupText = 255
)

// Group is the messages that failed in the same way.
type Group struct {
	// ID is a hash of Cause, Error, Source and RoutingKey.
	ID string `json:"id"`
	// Cause is the consumer's rule or the broker's reason.
	Cause string `json:"cause"`
	// Error is the first line of the error, with # in place of ids and numbers. Example is that line of the first message.
	Error   string `json:"error"`
	Example string `json:"example,omitempty"`
	// Source is the queue in which the messages failed.
	Source     string `json:"source"`
	RoutingKey string `json:"routing_key"`
	Count      int    `json:"count"`
	// First and Last are when messages failed or, if that is unknown, were sent. They are nil if no message has a time.
	First *time.Time `json:"first,omitempty"`
	Last  *time.Time `json:"last,omitempty"`
}

var (
	// variables are UUIDs, email addresses, words with a digit, and long hexadecimal words.
	variables = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[\w.+-]+@[\w-]+(\.[\w-]+)+|[a-z]*\d[a-z\d]*|\b[a-f]{8,}\b`)
	// compounds are what remains of signed numbers, decimals, addresses and times.
	compounds = regexp.MustCompile(`(\B-)?#([-+.,:/]#)*`)
)

// groupOf returns the empty group that a message belongs to.
func groupOf(msg *Message) Group {
	line, _, _ := strings.Cut(strings.TrimSpace(msg.LastError), "\n")
	line = strings.TrimSpace(clip(line, 4*groupText))
	g := Group{
		Cause: clip(msg.Cause, groupText), Source: clip(msg.OriginalQueue, groupText), Example: clip(line, groupText),
		Error: clip(compounds.ReplaceAllString(variables.ReplaceAllString(line, "#"), "#"), groupText),
	}
	if g.Cause == "" && msg.Reason != msg.LastError {
		g.Cause = clip(msg.Reason, groupText)
	}
	if msg.Group == "" { // a message group identifies an entity, not a route
		g.RoutingKey = clip(msg.OriginalRoutingKey, groupText)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%+q", []string{g.Cause, g.Error, g.Source, g.RoutingKey}))
	g.ID = hex.EncodeToString(sum[:groupIDLength/2])
	return g
}

// clip copies the first n bytes of a text, so that the rest can be freed.
func clip(text string, n int) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(n, len(text))], "\ufffd"))
}

// add counts a message.
func (g *Group) add(msg *Message) {
	g.Count++
	at := timeOrNil(msg.FailedAt)
	if at == nil {
		if at = timeOrNil(msg.Timestamp); at == nil {
			return
		}
	}
	if g.First == nil || at.Before(*g.First) {
		g.First = at
	}
	if g.Last == nil || at.After(*g.Last) {
		g.Last = at
	}
}
