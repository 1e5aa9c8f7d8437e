package sqsadmin

import (
	"errors"
	"testing"
)

// TestKnownQueue: a live queue does not count as gone after a single "does not exist".
func TestKnownQueue(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"GetQueueAttributes": {missing(), missing(), attributes("VisibilityTimeout", "30")}, "ListQueueTags": {tagged("team", "shop")},
	})
	var log lines
	live, err := s.client(&log).KnownQueue(t.Context(), s.orders())
	if err != nil || live.Attributes["VisibilityTimeout"] != "30" || live.Tags["team"] != "shop" {
		t.Errorf("%v, %v", live, err)
	}
	gone := newService(t, map[string][]answer{"GetQueueAttributes": {missing()}, "ListQueueTags": {missing()}})
	if _, err := gone.client(&log).KnownQueue(t.Context(), gone.orders()); !errors.Is(err, ErrNotFound) ||
		gone.count("GetQueueAttributes")+gone.count("ListQueueTags") < consistentReads {
		t.Errorf("%d reads: %v", gone.count("GetQueueAttributes"), err)
	}
}
