package sqsadmin

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// TestNotKnownYet: a write is retried if SQS does not yet recognise a new role or queue. An invalid write is not
// retried.
func TestNotKnownYet(t *testing.T) {
	t.Parallel()
	policy := answer{code: "InvalidAttributeValue", message: "Invalid value for the parameter Policy."}
	role := func(principal string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":` + principal + `,"Action":"sqs:SendMessage","Resource":"*"}]}`
	}
	for name, test := range map[string]struct {
		refusal answer
		policy  string
		tries   int
	}{
		"a new role":              {policy, role(`{"AWS":"arn:aws:iam::123456789012:role/new"}`), 3},
		"a policy without a role": {policy, role(`{"AWS":"123456789012"}`), 1},
		"a new dead-letter queue": {answer{code: "InvalidParameterValue", message: "Value {} for parameter RedrivePolicy is invalid. Reason: Dead letter target does not exist."}, "", 3},
		"another value":           {answer{code: "InvalidAttributeValue", message: "Invalid value for the parameter VisibilityTimeout."}, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, map[string][]answer{
				"CreateQueue":        {test.refusal, test.refusal, {body: map[string]any{"QueueUrl": "http://x/123456789012/orders"}}},
				"SetQueueAttributes": {test.refusal, test.refusal, {body: map[string]any{}}},
				"GetQueueAttributes": {attributes(sqstopology.AttrVisibilityTimeout, "30"), attributes(sqstopology.AttrVisibilityTimeout, "60", sqstopology.AttrPolicy, test.policy)},
			})
			q := sixty(s)
			q.Attributes[sqstopology.AttrPolicy] = test.policy
			c := s.client(&lines{})
			err := c.Update(t.Context(), q)
			if n := s.count("SetQueueAttributes"); n != test.tries || (err == nil) != (n == 3) {
				t.Errorf("%d writes, want %d: %v", n, test.tries, err)
			}
			_, err = c.Create(t.Context(), q)
			if n := s.count("CreateQueue"); n != test.tries || (err == nil) != (n == 3) {
				t.Errorf("%d creates, want %d: %v", n, test.tries, err)
			}
		})
	}
}

// TestNeverKnown: a role that does not exist is an error after a time.
func TestNeverKnown(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{"CreateQueue": {{code: "InvalidAttributeValue", message: "Invalid value for the parameter Policy."}}})
	q := sixty(s)
	q.Attributes[sqstopology.AttrPolicy] = `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::123456789012:role/none"},"Action":"sqs:SendMessage","Resource":"*"}]}`
	c := s.client(&lines{})
	c.timing.propagation = 20 * time.Millisecond
	_, err := c.Create(t.Context(), q)
	mentions(t, err, `cannot create queue "orders"`, "InvalidAttributeValue", "check that the users and roles in policy exist")
}

// TestMissingOnce: one answer that a live queue does not exist ends neither an update nor a delete.
func TestMissingOnce(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{
		"GetQueueAttributes": {missing(), attributes(sqstopology.AttrVisibilityTimeout, "30"), attributes(sqstopology.AttrVisibilityTimeout, "60")},
		"SetQueueAttributes": {missing(), {body: map[string]any{}}}, "TagQueue": {missing(), {body: map[string]any{}}},
		"ListQueueTags": {tagged(), tagged(), tagged("a", "b")},
	})
	q := sixty(s)
	q.Tags = map[string]string{"a": "b"}
	if err := s.client(&lines{}).Update(t.Context(), q); err != nil {
		t.Error(err)
	}
	s = newService(t, map[string][]answer{
		"GetQueueAttributes": {missing(), attributes("ApproximateNumberOfMessages", "1")},
	})
	mentions(t, s.client(&lines{}).Delete(t.Context(), Deletion{Address: s.orders()}), "holds", "was not deleted")
}
