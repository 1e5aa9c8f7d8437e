package ops

import (
	"slices"
	"testing"
)

// TestPurgeDeletesOnlyWhatWasConfirmed: a matching message arrives during the prompt, and is delivered first.
func TestPurgeDeletesOnlyWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	queue, deleted := []string{"a", "a", "b"}, []string{}
	o := PurgeOptions{Filter: func(*Message) bool { return true }, Confirm: func(PurgeResult) error {
		queue = []string{"new", "a", "a", "a", "b"}
		return nil
	}}
	_, err := o.PurgeMatching(func(o PeekOptions, discard bool) (got PeekResult, _ error) {
		for _, id := range queue {
			var msg Message
			if msg.ID = id; !o.Filter(&msg) {
				continue
			}
			if got.Matched++; discard {
				deleted = append(deleted, id)
			}
		}
		return got, nil
	})
	if err != nil || !slices.Equal(deleted, []string{"a", "a", "b"}) {
		t.Errorf("deleted %q: %v", deleted, err)
	}
}
