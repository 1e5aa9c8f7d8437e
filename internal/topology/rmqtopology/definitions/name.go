package definitions

import (
	"regexp"
	"slices"
	"strings"
)

// Hints describes the role that the words in a queue's name suggest.
type Hints struct {
	// Hold and Failure report whether the name is typical of a hold queue, or of a queue for failed messages.
	Hold, Failure bool
	// Exit is true if the name has a word such as "error", which may mark a queue for final failures (the exit of a
	// retry loop) but also occurs in the names of ordinary events.
	Exit bool
	// Observer is true if the name has a word such as "archive", which marks a queue that gets copies on purpose.
	Observer bool
	// Stem is the name without the words that state a role. "mail" and "mail-error" have the same stem.
	Stem string
}

// wordPattern finds words between separators and in camel case.
var wordPattern = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|[0-9]+|[^\x00-\x7f]+`)

var (
	holdWords    = []string{"retry", "retries", "wait", "delay", "delayed", "deferred", "hold", "backoff"}
	failureWords = []string{"dlq", "dlx", "dl", "xq", "dead", "deadletter", "deadletters", "parked", "parkinglot", "poison", "quarantine"}
	// exitWords also name ordinary events, as in "payment.failed". They need a work queue with the same stem.
	exitWords   = []string{"error", "errors", "failed", "failure", "failures", "parking", "expired"}
	fillerWords = []string{"q", "queue", "work", "main", "letter", "letters", "lot"}

	observerWords = []string{
		"alert", "alerts", "archive", "audit", "backup", "copy", "log", "logs", "monitor", "monitoring", "tap",
	}
)

// IsServerNamed reports whether RabbitMQ has chosen a queue's name, as for a client's reply queue.
func IsServerNamed(name string) bool { return strings.HasPrefix(name, "amq.gen-") }

// HintsOf reads a queue's name.
func HintsOf(name string) Hints {
	if IsServerNamed(name) { // its letters are random
		return Hints{Stem: name}
	}

	var hints Hints
	var stem []string
	for _, w := range wordPattern.FindAllString(name, -1) {
		w = strings.ToLower(w)
		hints.Observer = hints.Observer || slices.Contains(observerWords, w)
		switch {
		case slices.Contains(holdWords, w):
			hints.Hold = true
		case slices.Contains(failureWords, w):
			hints.Failure = true
		case slices.Contains(exitWords, w):
			hints.Exit = true
		case !slices.Contains(fillerWords, w):
			stem = append(stem, w)
		}
	}
	hints.Stem = strings.Join(stem, " ")
	return hints
}
