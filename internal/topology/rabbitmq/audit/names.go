package audit

import (
	"regexp"
	"slices"
	"strings"
)

// name is what the words of a queue's name suggest.
type name struct {
	// hold and failure: the name is typical of a hold queue, or of a queue for failed messages.
	hold, failure bool
	// exit: the name has one of exitWords.
	exit bool
	// stem is the name without the words that state a role. "mail" and "mail-error" have the same stem.
	stem string
}

// word finds words between separators and in camel case.
var word = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|[0-9]+|[^\x00-\x7f]+`)

var (
	holdWords    = []string{"retry", "retries", "wait", "delay", "delayed", "hold", "backoff"}
	failureWords = []string{"dlq", "dlx", "dead", "deadletter", "deadletters", "parked", "parkinglot", "poison", "quarantine"}
	// exitWords also name ordinary events, as in "payment.failed". They need a work queue with the same stem.
	exitWords   = []string{"error", "errors", "failed", "failure", "failures", "parking"}
	fillerWords = []string{"q", "queue", "work", "main", "letter", "letters", "lot"}
)

func parseName(text string) name {
	var n name
	var stem []string
	for _, w := range word.FindAllString(text, -1) {
		switch w = strings.ToLower(w); {
		case slices.Contains(holdWords, w):
			n.hold = true
		case slices.Contains(failureWords, w):
			n.failure = true
		case slices.Contains(exitWords, w):
			n.exit = true
		case !slices.Contains(fillerWords, w):
			stem = append(stem, w)
		}
	}
	n.stem = strings.Join(stem, " ")
	return n
}
