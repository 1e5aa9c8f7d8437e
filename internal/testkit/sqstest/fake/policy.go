package fake

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// rights holds the actions that an IAM policy allows, and the requests that were denied. It is guarded by the service's
// lock.
type rights struct {
	allowed []string // "sqs:ReceiveMessage arn:..."
	denied  []string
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
	r := &rights{}
	for _, statement := range policy.Statement {
		for _, action := range statement.Action {
			for _, resource := range statement.Resource {
				r.allowed = append(r.allowed, action+" "+resource)
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rights = r
}

// Denied are the requests that the policy did not allow, such as "sqs:PurgeQueue arn:...".
func (s *Service) Denied() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.rights.denied)
}

// refuse is an error if the policy does not allow a request. s.mu is held.
func (s *Service) refuse(c *call) *Error {
	if s.rights == nil {
		return nil
	}
	var in struct{ QueueURL, SourceArn, TaskHandle string }
	_ = json.Unmarshal(c.body, &in) // the action itself refuses what cannot be read
	queue := in.QueueURL + in.SourceArn
	for _, t := range s.tasks {
		if t.handle == in.TaskHandle {
			queue = t.source
		}
	}
	action, arn := "sqs:"+strings.TrimSuffix(c.action, "Batch"), QueueARN(queue[strings.LastIndexAny(queue, "/:")+1:])
	if asked := action + " " + arn; !slices.Contains(s.rights.allowed, asked) {
		s.rights.denied = append(s.rights.denied, asked)
		return AccessDenied(action, arn)
	}
	return nil
}
