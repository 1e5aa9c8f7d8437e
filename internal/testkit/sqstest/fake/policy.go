package fake

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// permissions holds the actions that an IAM policy allows, and the requests that were denied. It is guarded by the
// service's lock.
type permissions struct {
	grants  []string // "sqs:ReceiveMessage arn:..."
	denials []string
}

// Enforce makes the service deny every request whose action and resource no statement of the IAM policy lists. It
// treats each statement as an unconditional Allow.
func (s *Service) Enforce(t testing.TB, document string) {
	t.Helper()
	var policy struct {
		Statement []struct {
			Effect           string
			Action, Resource []string
		}
	}
	if err := json.Unmarshal([]byte(document), &policy); err != nil {
		t.Fatal(err)
	}
	r := &permissions{}
	for _, statement := range policy.Statement {
		for _, action := range statement.Action {
			for _, resource := range statement.Resource {
				r.grants = append(r.grants, action+" "+resource)
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.permissions = r
}

// Denied returns the requests that the policy did not allow, such as "sqs:PurgeQueue arn:...".
func (s *Service) Denied() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.permissions.denials)
}

// authorize returns an error if the policy does not allow a request. s.mu is held.
func (s *Service) authorize(c *call) *Error {
	if s.permissions == nil {
		return nil
	}
	var in struct{ QueueURL, SourceArn, TaskHandle string }
	_ = json.Unmarshal(c.body, &in) // the action itself rejects a malformed body
	queue := in.QueueURL + in.SourceArn
	for _, t := range s.tasks {
		if t.handle == in.TaskHandle {
			queue = t.source
		}
	}
	action, arn := "sqs:"+strings.TrimSuffix(c.action, "Batch"), QueueARN(queue[strings.LastIndexAny(queue, "/:")+1:])
	if permission := action + " " + arn; !slices.Contains(s.permissions.grants, permission) {
		s.permissions.denials = append(s.permissions.denials, permission)
		return AccessDenied(action, arn)
	}
	return nil
}
