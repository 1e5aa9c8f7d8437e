package sqsadmin

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// sixty is a queue whose visibility timeout is a minute.
func sixty(s *service) Queue {
	return Queue{Address: s.orders(), Attributes: sqstopology.Attributes{sqstopology.AttrVisibilityTimeout: "60", sqstopology.AttrPolicy: ""}}
}

// TestWaitsUntilReadsAgree: one read that shows a write may be followed by one that does not.
func TestWaitsUntilReadsAgree(t *testing.T) {
	t.Parallel()
	seen := attributes(sqstopology.AttrVisibilityTimeout, "60")
	s := newService(t, map[string][]answer{
		"CreateQueue":        {{body: map[string]any{"QueueUrl": "http://x/123456789012/orders"}}},
		"GetQueueAttributes": {missing(), seen, attributes(sqstopology.AttrVisibilityTimeout, "30"), seen, seen, seen},
	})
	var log lines
	made, err := s.client(&log).Create(t.Context(), sixty(s))
	if err != nil || !made {
		t.Fatalf("made %v, %v", made, err)
	}
	if n := s.count("GetQueueAttributes"); n != 6 {
		t.Errorf("%d reads, want 6", n)
	}
	for _, sees := range []string{"no such queue", "VisibilityTimeout"} {
		if !log.has("waiting until SQS shows the changes", "arn:aws:sqs:eu-west-1:123456789012:orders", sees) {
			t.Errorf("no line of the log says that it sees %q: %q", sees, log.text)
		}
	}
	if sent := s.inputs["CreateQueue"][0]["Attributes"]; !reflect.DeepEqual(sent, map[string]any{sqstopology.AttrVisibilityTimeout: "60"}) {
		t.Errorf("the queue is made with %v", sent)
	}
}

// TestDeadline: the deadline of a wait is the caller's, and the error says what is seen instead.
func TestDeadline(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"CreateQueue":        {{body: map[string]any{"QueueUrl": "http://x/123456789012/orders"}}},
		"GetQueueAttributes": {attributes(sqstopology.AttrVisibilityTimeout, "30")},
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var log lines
	c := s.client(&log)
	c.cfg.Progressf = func(context.Context, string, map[string]any) { cancel() } // cancels during the wait
	made, err := c.Create(ctx, sixty(s))
	if !made {
		t.Error("the queue is there, and not said to be")
	}
	mentions(t, err, `queue "orders" in region eu-west-1 of account 123456789012`)
}

// TestDeletedRecently: a name is tried until SQS takes it again.
func TestDeletedRecently(t *testing.T) {
	t.Parallel()
	recently := answer{code: "QueueDeletedRecently", message: "You must wait 60 seconds after deleting a queue before you can create another with the same name."}
	s := newService(t, map[string][]answer{
		"CreateQueue":        {recently, recently, {body: map[string]any{"QueueUrl": "http://x/123456789012/orders"}}},
		"GetQueueAttributes": {attributes(sqstopology.AttrVisibilityTimeout, "60")},
	})
	var log lines
	if _, err := s.client(&log).Create(t.Context(), sixty(s)); err != nil {
		t.Fatal(err)
	}
	if n := s.count("CreateQueue"); n != 3 {
		t.Errorf("%d tries, want 3", n)
	}
	if !log.has("waiting up to a minute until SQS allows reusing the name of a deleted queue") {
		t.Errorf("the log does not say why it takes so long: %q", log.text)
	}

	s = newService(t, map[string][]answer{"CreateQueue": {recently}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := s.client(&log)
	c.cfg.Progressf = func(context.Context, string, map[string]any) { cancel() } // cancels during the wait
	made, err := c.Create(ctx, sixty(s))
	if made {
		t.Error("nothing was made")
	}
	mentions(t, err, `cannot create queue "orders"`, "QueueDeletedRecently", "cannot be reused for a minute", "timeouts.create")
}

// TestOtherAccount: if a queue is created in the wrong account, Create reports that instead of waiting.
func TestOtherAccount(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{"CreateQueue": {{body: map[string]any{"QueueUrl": "http://x/999999999999/orders"}}}})
	_, err := s.client(&lines{}).Create(t.Context(), sixty(s))
	mentions(t, err, "http://x/999999999999/orders", "sqs.account_id")
}

// TestUpdate sets what differs and nothing else, tags included.
func TestUpdate(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"GetQueueAttributes": {
			attributes(sqstopology.AttrVisibilityTimeout, "30", sqstopology.AttrDelay, "7", sqstopology.AttrKMSKey, "alias/k", sqstopology.AttrPolicy, `{"Statement":[]}`),
			attributes(sqstopology.AttrVisibilityTimeout, "60"),
		},
		"ListQueueTags": {tagged("old", "1", "same", "2", "aws:cloudformation:stack", "x"), tagged("new", "3", "same", "2")},
	})
	q := sixty(s)
	q.Attributes[sqstopology.AttrManagedSSE], q.Attributes[sqstopology.AttrKMSKey], q.Attributes[sqstopology.AttrDelay] = "true", "", "0"
	q.Tags = map[string]string{"new": "3", "same": "2"}
	c := s.client(&lines{})
	if err := c.Update(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	for operation, want := range map[string]map[string]any{
		"SetQueueAttributes": {"Attributes": map[string]any{
			sqstopology.AttrVisibilityTimeout: "60", sqstopology.AttrDelay: "0", sqstopology.AttrKMSKey: "", sqstopology.AttrManagedSSE: "true", sqstopology.AttrPolicy: "",
		}},
		"UntagQueue": {"TagKeys": []any{"old"}},
		"TagQueue":   {"Tags": map[string]any{"new": "3"}},
	} {
		if s.count(operation) != 1 {
			t.Errorf("%s was called %d times", operation, s.count(operation))
			continue
		}
		got := s.inputs[operation][0]
		delete(got, "QueueUrl")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s takes %v, want %v", operation, got, want)
		}
	}
	// A queue that is already in the desired state is only read.
	before := len(s.calls)
	if err := c.Update(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	if calls := s.calls[before:]; len(calls) != 2 {
		t.Errorf("nothing to do takes %q", calls)
	}
}

// TestTagsOfOthers: a tag that another client adds concurrently does not keep a write waiting.
func TestTagsOfOthers(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"CreateQueue":        {{body: map[string]any{"QueueUrl": "http://x/123456789012/orders"}}},
		"GetQueueAttributes": {attributes(sqstopology.AttrVisibilityTimeout, "60")},
		"ListQueueTags":      {tagged(), tagged("team", "a", "owner", "finance")},
	})
	q := sixty(s)
	q.Tags = map[string]string{"team": "a"}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := s.client(&lines{}).Create(ctx, q); err != nil {
		t.Fatal(err)
	}
	if n := s.count("ListQueueTags"); n != 4 {
		t.Errorf("%d reads, want 4: the first does not show the queue's own tag", n)
	}
}

// TestIgnoredTags: ignored tags are neither returned nor removed.
func TestIgnoredTags(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"GetQueueAttributes": {attributes(sqstopology.AttrVisibilityTimeout, "60")},
		"ListQueueTags":      {tagged("owner", "finance", "org:unit", "7", "old", "1"), tagged("owner", "finance", "org:unit", "7")},
	})
	c := s.client(&lines{})
	c.cfg.IgnoreTags = IgnoreTags{Keys: []string{"owner"}, Prefixes: []string{"org:"}}
	if err := c.Update(t.Context(), sixty(s)); err != nil {
		t.Fatal(err)
	}
	if got := s.inputs["UntagQueue"]; len(got) != 1 || !reflect.DeepEqual(got[0]["TagKeys"], []any{"old"}) {
		t.Errorf("removed: %v", got)
	}
}

func TestEditsNeedADrainingQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reads             []answer
		shortens, renames bool
	}{
		"drained":           {[]answer{count("0", "0", "0")}, true, true},
		"consumers keep up": {[]answer{count("1", "0", "0"), count("0", "1", "0"), count("0", "0", "0")}, true, true},
		"retries wait":      {[]answer{count("0", "50", "0")}, false, true},
		"a backlog moves":   {[]answer{count("90", "3", "0"), count("90", "3", "0"), count("80", "3", "0")}, false, true},
		"no consumer":       {[]answer{count("20", "0", "0"), count("21", "0", "0")}, false, false},
		"retries fall due":  {[]answer{count("20", "5", "0"), count("22", "3", "0")}, false, false},
	} {
		start := func() (*Client, Address) {
			s := newService(t, map[string][]answer{"GetQueueAttributes": c.reads})
			return s.client(&lines{}), s.orders()
		}

		client, orders := start()
		if err := client.CheckRetirement(t.Context(), orders); (err == nil) != c.renames {
			t.Errorf("%s: the rename got %v", name, err)
		}

		client, orders = start()
		live, _ := client.Attributes(t.Context(), orders)
		live.Attributes[sqstopology.AttrRetention] = "7200"
		shorter := Queue{Address: orders, Attributes: sqstopology.Attributes{sqstopology.AttrRetention: "60"}}
		if err := client.CheckRetention(t.Context(), shorter, live); (err == nil) != c.shortens {
			t.Errorf("%s: the shorter retention got %v", name, err)
		}
	}
}
