package definitions

import (
	"regexp"
	"slices"
	"strings"
)

// Hints are what the words of a queue's name suggest.
type Hints struct {
	// Hold and Failure report whether the name is typical of a hold queue, or of a queue for failed messages.
	Hold, Failure bool
	// Exit is true if the name has a word such as "error", which also occurs in the names of ordinary events.
	Exit bool
	// Stem is the name without the words that state a role. "mail" and "mail-error" have the same stem.
	Stem string
}

// word finds words between separators and in camel case.
var word = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|[0-9]+|[^\x00-\x7f]+`)

var (
	holdWords    = []string{"retry", "retries", "wait", "delay", "delayed", "deferred", "hold", "backoff"}
	failureWords = []string{"dlq", "dlx", "dl", "xq", "dead", "deadletter", "deadletters", "parked", "parkinglot", "poison", "quarantine"}
	// exitWords also name ordinary events, as in "payment.failed". They need a work queue with the same stem.
	exitWords   = []string{"error", "errors", "failed", "failure", "failures", "parking", "expired"}
	fillerWords = []string{"q", "queue", "work", "main", "letter", "letters", "lot"}
)

// HintsOf reads a queue's name.
func HintsOf(text string) Hints {
	var n Hints
	var stem []string
	for _, w := range word.FindAllString(text, -1) {
		switch w = strings.ToLower(w); {
		case slices.Contains(holdWords, w):
			n.Hold = true
		case slices.Contains(failureWords, w):
			n.Failure = true
		case slices.Contains(exitWords, w):
			n.Exit = true
		case !slices.Contains(fillerWords, w):
			stem = append(stem, w)
		}
	}
	n.Stem = strings.Join(stem, " ")
	return n
}
