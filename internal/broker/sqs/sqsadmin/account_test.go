package sqsadmin

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestAccountOfEmulator: the account of the credentials says nothing about an emulator's.
func TestAccountOfEmulator(t *testing.T) {
	s := newService(t, map[string][]answer{"GetQueueAttributes": {missing()}})
	isolateSDK(t, s.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	t.Setenv("AWS_ACCOUNT_ID", "111122223333")
	for account, identities := range map[string]string{"000000000000": s.URL, "123456789012": ""} {
		t.Setenv("AWS_ENDPOINT_URL_STS", identities) // the credentials name their account, so STS is not asked
		c, err := New(t.Context(), Config{Region: "eu-west-1", Endpoint: s.URL, Account: account})
		if err != nil {
			t.Fatal(err)
		}
		c.timing = timing{}
		if id, err := c.Account(t.Context()); id != account {
			t.Errorf("%q, %v", id, err)
		}
		if _, err := c.KnownQueue(t.Context(), s.orders()); !errors.Is(err, ErrNotFound) {
			t.Errorf("a restarted emulator has no queues: %v", err)
		}
	}
}

// TestUnconfirmedAccount: if STS fails, a queue counts as gone only if SQS confirms the account.
func TestUnconfirmedAccount(t *testing.T) {
	refuses := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	t.Cleanup(refuses.Close)
	isolateSDK(t, refuses.URL)
	listed := func(urls ...string) answer { return answer{body: map[string][]string{"QueueUrls": urls}} }
	const unconfirmed, other = "terraform state rm", "the credentials belong to account 210987654321"
	for name, test := range map[string]struct {
		list, tags answer
		want       string
	}{
		"no queues":             {listed(), missing(), unconfirmed},
		"no permission to list": {answer{code: "AccessDenied"}, missing(), unconfirmed},
		"another account":       {listed("http://x/210987654321/mails"), missing(), other},
		"this account":          {listed("http://x/123456789012/mails"), missing(), ""},
		"a queue was read":      {answer{code: "AccessDenied"}, tagged(), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, map[string][]answer{
				"GetQueueAttributes": {missing()}, "DeleteQueue": {missing()}, "CreateQueue": {{code: "AccessDenied"}},
				"ListQueueTags": {test.tags, missing()}, "ListQueues": {test.list},
			})
			c := s.client(&lines{})
			if _, err := c.Account(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, _ = c.tags(t.Context(), s.orders())
			_, read := c.KnownQueue(t.Context(), s.orders())
			deleted := c.Delete(t.Context(), Deletion{Address: s.orders(), DeleteNonEmpty: true})
			if gone := test.want == ""; errors.Is(read, ErrNotFound) != gone || (deleted == nil) != gone {
				t.Errorf("read: %v; deleted: %v", read, deleted)
			} else if !gone {
				mentions(t, read, test.want)
				mentions(t, deleted, test.want)
			}
			_, err := c.Create(t.Context(), sixty(s))
			if tried := s.count("CreateQueue") > 0; tried != (test.want != other) {
				t.Errorf("tried to create: %v, %v", tried, err)
			}
		})
	}
}
