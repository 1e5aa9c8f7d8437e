package ops

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// FormatCount formats a number with a comma between thousands.
func FormatCount[T int | int64](n T) string {
	digits := strconv.FormatInt(int64(n), 10)
	for at := len(digits) - 3; at > 0 && digits[at-1] != '-'; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}

// MessageCount formats a count such as "1 message" or "1,200 messages".
func MessageCount[T int | int64](n T) string {
	return FormatCount(n) + " " + plural.Of(n, "message", "messages")
}

// RoleName returns the display name of a queue role.
func RoleName(r topology.Role) string {
	switch r {
	case topology.RoleWork:
		return "work queue"
	case topology.RoleHold:
		return "hold queue"
	case topology.RoleDeadLetter:
		return "dead-letter queue"
	case topology.RoleParked:
		return "parked queue"
	case RoleWaiting:
		return "waiting retries"
	}
	return ""
}

// PolicyText describes the manifest's retry policy for display.
func PolicyText(m topology.Manifest) string {
	if m.Discovery != nil {
		return "discovered from the broker, retry policy unknown"
	}
	if m.Paused {
		m.Paused = false
		return "paused by its manifest; " + PolicyText(m)
	}
	if m.Retry.MaxRetries == 0 {
		return "no retries"
	}
	return fmt.Sprintf("%s, at most %d %s", m.Retry.Strategy, m.Retry.MaxRetries,
		plural.Of(m.Retry.MaxRetries, "retry", "retries"))
}

// Await runs read in a goroutine and waits for its result, or until ctx is done. In that case, read keeps running until
// it returns or the process exits.
func Await[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 1)
	go func() {
		value, err := read()
		results <- result{value, err}
	}()
	select {
	case got := <-results:
		return got.value, got.err
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}

// ShellQuote quotes text, if necessary, so that a shell reads it as one literal word.
func ShellQuote(text string) string {
	needsQuoting := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-/", r)
	}
	if text != "" && strings.IndexFunc(text, needsQuoting) < 0 {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
