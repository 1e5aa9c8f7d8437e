package sqstopology

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func custom(topic string) Identity {
	id := here
	id.Topic, id.Convention = topic, topology.Custom
	return id
}

// TestSpecOfAnyQueue: every combination of limits gives a custom topic that changes nothing and has a valid manifest.
func TestSpecOfAnyQueue(t *testing.T) {
	t.Parallel()
	for _, id := range []Identity{custom("a-dlq"), {Topic: "a", Convention: topology.Custom, FIFO: true, Region: here.Region, Account: here.Account}} {
		for _, visibility := range []string{"0", "1", "30", "43200"} {
			for _, retention := range []string{"60", "345600", "1209600"} {
				for _, delay := range []string{"0", "900"} {
					for _, count := range []int{0, 1, 2, 1000} {
						live := Attributes{
							AttrFIFO: fmt.Sprint(id.FIFO), AttrVisibilityTimeout: visibility, AttrRetention: retention, AttrDelay: delay, AttrRedriveAllowPolicy: denyAllPolicy,
						}
						if count > 0 {
							live[AttrRedrivePolicy] = fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`,
								id.ARN(id.withFIFOSuffix("b")), count)
						}
						s := SpecOf(id, live)
						want, err := s.Attributes()
						if err != nil || len(DiffAttributes(want, live)) > 0 {
							t.Fatalf("%v: %v, %v", live, err, DiffAttributes(want, live))
						}
						if _, err := (topology.Brokers{Broker}).Decode(manifestOf(t, s).Encode()); err != nil {
							t.Fatalf("%v: %v", live, err)
						}
					}
				}
			}
		}
	}
}

// TestSpecOfQueueWithoutRedrive: a consumer retries for as long as SQS would have redelivered.
func TestSpecOfQueueWithoutRedrive(t *testing.T) {
	t.Parallel()
	s := SpecOf(custom("a"), Attributes{AttrPolicy: `{"Version":"2012-10-17","Id":"a/SQSDefaultPolicy"}`})
	if life := time.Duration(s.maxMessageAge()); life < DefaultRetention-10*time.Minute || s.validateRetention() != nil {
		t.Errorf("%+v takes %s", s.Retry, life)
	}
	if err := s.Validate(); err != nil || !s.AllowMessageLoss {
		t.Errorf("%+v: %v", s, err)
	}
}

func TestFailureQueueOf(t *testing.T) {
	t.Parallel()
	byQueue := func(arn string) string {
		return fmt.Sprintf(`{"redrivePermission":"byQueue","sourceQueueArns":[%q]}`, arn)
	}
	for policy, want := range map[string]string{
		"": " []", `{"redrivePermission":"allowAll"}`: " []", `{ "redrivePermission": "denyAll" }`: "none []",
		byQueue(here.ARN("a")): " [a]", byQueue(here.ARN("a.fifo")): "unmanaged []", byQueue("arn:aws:sqs:us-east-1:123456789012:a"): "unmanaged []",
	} {
		for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
			live := Attributes{AttrRedriveAllowPolicy: policy}
			e := FailureQueueOf(custom(""), role, "errors", live)
			attributes, err := e.Attributes()
			if got := fmt.Sprint(e.Sources, " ", e.SourceQueues); got != want || err != nil || len(DiffAttributes(attributes, live)) > 0 {
				t.Errorf("%s with %s: %q, want %q: %v, %v", role, policy, got, want, err, DiffAttributes(attributes, live))
			}
		}
	}
}

// TestCustomHazards: what a convention refuses is a warning under custom.
func TestCustomHazards(t *testing.T) {
	t.Parallel()
	for id, change := range map[string]func(*Spec){
		WarnShortDeadLife: func(s *Spec) { s.DeadLetterRetention = 2 * topology.Day },
		WarnSmallDeadSize: func(s *Spec) { s.DeadLetterMessageSize = MinMessageSize },
		WarnShortLife:     func(s *Spec) { s.Retention = time.Minute },
	} {
		s := plain(t)
		change(&s)
		if s.Validate() == nil {
			t.Errorf("%s: the convention accepts it", id)
		}
		s.Convention = topology.Custom

		deadLetters := QueueSettings{Retention: s.DeadLetterRetention, MaxMessageSize: s.DeadLetterMessageSize}
		ids := idsOf(Judge(subjectOf(t, s, topology.RoleDeadLetter, deadLetters.attributes(false, MaxRetention))).Hazards)
		for _, w := range s.Warnings() {
			ids += " " + w.ID()
		}
		if !strings.Contains(ids, id) {
			t.Errorf("%s is not among %q", id, ids)
		}
	}
}

func TestFailureQueueNeeds(t *testing.T) {
	t.Parallel()
	for want, e := range map[string]FailureQueue{
		"derives no names; set name": {Identity: custom("a")},
		"set topic, or set name":     {Name: "errors"},
		"set fifo = true":            {Identity: custom(""), Name: "errors.fifo"},
		"lists no source queue":      {Identity: custom(""), Name: "errors", Sources: SourcesListed},
		"could not redrive":          {Identity: here, Sources: SourcesNone},
		"itself uses this name":      {Identity: custom("a"), Name: "a"},
	} {
		e.Role = topology.RoleDeadLetter
		if err := e.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", e, err, want)
		}
	}
}
