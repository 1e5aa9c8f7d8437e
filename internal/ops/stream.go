package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// URLSetting returns the settings that a broker's URL flag gives. envName names the variable of a setting.
func URLSetting(flag, url string, envName func(string) string) (map[string]string, error) {
	switch {
	case strings.Contains(url, "@"):
		return nil, Invalidf("--%s contains credentials, which other users can see in the process list: set %s and %s instead",
			flag, envName("username"), envName("password"))
	case url != "":
		return map[string]string{"url": url}, nil
	}
	return map[string]string{}, nil
}

// Stream is a dead-letter or parked queue that a scan does not change. M is a message as its broker stores it.
type Stream[M any] struct {
	Manifest topology.Manifest
	Name     string
	// Message says how a stored message failed.
	Message func(M) Message
	// Run scans, deletes or moves the selected messages, and returns warnings with its report.
	Run func(context.Context, transfer.Selection[M]) (transfer.Report, []string, error)
}

// Own selects the topic's messages; nil selects those of other topics too.
func (s Stream[M]) Own(otherTopics bool) func(M) bool {
	if otherTopics {
		return nil
	}
	return func(m M) bool { return s.Manifest.Owns(s.Message(m).OriginalQueue) }
}

// Scan is [Topic.Peek], but deletes the matching messages if discard is set.
func (s Stream[M]) Scan(ctx context.Context, o PeekOptions, discard bool) (out Peeked, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	collect := out.Collect(o, stop)
	report, _, err := s.Run(ctx, transfer.Selection[M]{
		Own: s.Own(o.OtherTopics), Limit: o.Limit, Progress: o.Progress, DryRun: !discard, Discard: discard,
		Filter: func(from M) bool {
			msg := s.Message(from)
			if o.Filter != nil && !o.Filter(&msg) {
				return false
			}
			collect(msg)
			return true
		},
	})
	out.Found, out.Scanned, out.Notes = report.Found, report.Moved+report.Skipped+report.Doubtful, OthersNote(report.Others)
	if discard {
		out.Matched = report.Moved
	}
	if err != nil {
		return out, fmt.Errorf("scanning queue %q: %w", s.Name, err)
	}
	return out, nil
}

// PurgeMatching is [Topic.Purge] with a filter.
func (s Stream[M]) PurgeMatching(ctx context.Context, o PurgeOptions) (Purged, error) {
	return o.PurgeMatching(func(o PeekOptions, discard bool) (Peeked, error) { return s.Scan(ctx, o, discard) })
}

// Move is [Topic.Move] to the target that Run has. The result starts with notes.
func (s Stream[M]) Move(ctx context.Context, o MoveOptions, notes []string) (Moved, error) {
	chosen := transfer.Selection[M]{Own: s.Own(o.OtherTopics), Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun, Progress: o.Progress}
	if o.Filter != nil {
		chosen.Filter = func(from M) bool { return o.Filter(new(s.Message(from))) }
	}
	report, warnings, err := s.Run(ctx, chosen)
	if err != nil && report.Left < 0 && report.Moved+report.Skipped+report.Failed+report.Doubtful == 0 {
		return NotMoved(), err
	}
	return Moved{Report: report, Notes: append(append(notes, OthersNote(report.Others)...), warnings...)}, err
}

// RefuseKeepCount refuses to keep the retry count on a broker that counts deliveries of a stored message.
func (o MoveOptions) RefuseKeepCount(broker string) error {
	if o.KeepCount {
		return Invalidf("--keep-count does not work on %s: a replayed message is a new message with a new delivery count; remove the flag", broker)
	}
	return nil
}

// HistoryHeaders lists the headers that a replay removes. It covers all conventions, because a discovered one is a guess.
func HistoryHeaders(conventions []topology.Convention, headers func(topology.Convention) topology.Headers) (names []string) {
	for _, c := range conventions {
		names = append(append(names, headers(c).FirstSeen), headers(c).Counts()...)
	}
	return names
}

// Unread is a stream that discovery could not read, with the reason.
type Unread struct{ Stream, Reason string }

// UnreadNotes are the notes of [Discovered].
func UnreadNotes(unread []Unread) (notes []string) {
	for _, u := range unread {
		notes = append(notes, fmt.Sprintf("queue %q: %s", u.Stream, u.Reason))
	}
	return notes
}
