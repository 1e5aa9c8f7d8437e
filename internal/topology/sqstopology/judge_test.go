package sqstopology

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func subjectOf(t *testing.T, s Spec, role topology.Role, changes Attributes) Subject {
	t.Helper()
	s.ParkedQueue = "orders-parked"
	m, err := s.Manifest()
	if err != nil {
		t.Fatal(err)
	}

	live := Attributes{AttrRetention: seconds(MaxRetention)}
	maps.Copy(live, changes)
	return Subject{Name: m.QueueOf(role).Name, ARN: m.QueueOf(role).ARN, Role: role, Live: live, Manifest: m}
}

func idsOf(hazards []topology.Finding) string {
	var ids []string
	for _, h := range hazards {
		ids = append(ids, h.ID())
	}
	return strings.Join(ids, " ")
}

func TestJudgeFailureQueues(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: hazards")
	const dead, parked = topology.RoleDeadLetter, topology.RoleParked
	const redrive = `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:123456789012:other","maxReceiveCount":1}`

	for _, c := range []struct {
		via              DeadLetterVia
		role             topology.Role
		key, value, want string
	}{
		{ViaRedrive, dead, AttrRetention, "60", "short_dead_letter_retention:1m"},
		{ViaRedrive, dead, AttrRetention, "345600", ""},
		{ViaRedrive, parked, AttrRetention, "60", "short_dead_letter_retention:1m"},
		{ViaRedrive, dead, AttrMaxMessageSize, "1024", "small_dead_letter_queue:1024"},
		{ViaRedrive, dead, AttrMaxMessageSize, "262144", ""},
		{ViaRedrive, dead, AttrRedrivePolicy, redrive, "dlq-redrives:other"},
		{ViaRedrive, dead, AttrRedriveAllowPolicy, denyAllPolicy, "redrive-denied"},
		{ViaRedrive, parked, AttrRedriveAllowPolicy, denyAllPolicy, ""},
		{ViaSend, dead, AttrKMSKey, "alias/k", "dlq-kms-key:alias/k"},
		{ViaSend, dead, AttrKMSKey, managedKMSAlias, ""},
		{ViaRedrive, dead, AttrKMSKey, "alias/k", ""},
		{ViaSend, dead, AttrDelay, "900", ""},
	} {
		s := plain(t)
		s.DeadLetterVia = c.via
		examples.Add(Judge(subjectOf(t, s, c.role, Attributes{c.key: c.value})).Hazards...)
		if got := idsOf(Judge(subjectOf(t, s, c.role, Attributes{c.key: c.value})).Hazards); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestLongRetriesLeaveLittleTimeToInspect(t *testing.T) {
	t.Parallel()
	s := plain(t)
	s.Retry.Delays = []time.Duration{9 * time.Hour}
	s.Retry.Jitter = 0
	subject := subjectOf(t, s, topology.RoleDeadLetter, Attributes{AttrRetention: "345600"})

	if got := fmt.Sprint(Judge(subject).Hazards); !strings.Contains(got, "kept for only 6h") {
		t.Errorf("a standard queue: %s", got)
	}

	subject.Live[AttrFIFO] = "true"
	if got := Judge(subject).Hazards; len(got) > 0 {
		t.Errorf("a FIFO queue: %s", got)
	}
}

func TestCustomQueuesMayFormAChain(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"slow-lane": "", "jobs-dlq": "dlq-redrives:last"} {
		s := plain(t)
		s.Convention = topology.Custom
		s.DeadLetterQueue = name
		live := Attributes{AttrRedrivePolicy: `{"deadLetterTargetArn":"` + s.ARN("last") + `","maxReceiveCount":3}`}

		if got := idsOf(Judge(subjectOf(t, s, topology.RoleDeadLetter, live)).Hazards); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestDenials(t *testing.T) {
	t.Parallel()
	const send = `"Action":"sqs:SendMessage",`

	for _, c := range []struct{ fields, want string }{
		{send + `"Principal":"*"`, "SendMessage/everyone"},
		{`"Action":"SQS:Receive*","Principal":{"AWS":"123456789012"}`, "ReceiveMessage/123456789012"},
		{`"NotAction":"sqs:*Message","Principal":"*"`, "ChangeMessageVisibility/everyone"},
		{send + `"Principal":"*","Resource":"arn:aws:sqs:*:*:ord*"`, "SendMessage/everyone"},
		{send + `"Principal":"*","Condition":{"Bool":{"aws:SecureTransport":true}}`, "SendMessage/everyone"},
		{send + `"Principal":"*","Condition":{"Bool":{"aws:SecureTransport":false}}`, ""},
		{send + `"Principal":"*","Condition":{"StringNotEquals":{"aws:SourceVpce":"vpce-1"}}`, ""},
		{send + `"Principal":"*","Resource":"arn:aws:sqs:*:*:other"`, ""},
		{send + `"Principal":{"AWS":"111122223333"}`, ""},
		{send + `"NotPrincipal":{"AWS":"123456789012"}`, ""},
		{`"Action":"sqs:PurgeQueue","Principal":"*"`, ""},
	} {
		policy := `{"Statement":{"Effect":"Deny",` + c.fields + `}}`
		got := idsOf(Denials("orders", "arn:aws:sqs:us-east-1:123456789012:orders", policy))
		if strings.TrimPrefix(got, HazardPolicyDenies+":") != c.want {
			t.Errorf("%s: got %q, want %q", c.fields, got, c.want)
		}
	}
}

func TestRedriveIsDescribedWithoutJSON(t *testing.T) {
	t.Parallel()
	policy := func(queue string, count int) Attributes {
		const format = `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:123456789012:%s","maxReceiveCount":%d}`
		return Attributes{AttrRedrivePolicy: fmt.Sprintf(format, queue, count)}
	}

	for want, live := range map[string]Attributes{
		`after 1 receive instead of 11`:                                 policy("dlq", 1),
		`to queue "other" after 11 receives, instead of to queue "dlq"`: policy("other", 11),
		`deletes it, instead of moving it to queue "dlq"`:               {},
	} {
		got := DiffAttributes(policy("dlq", 11), live)[0].String()
		if !strings.Contains(got, want) || strings.Contains(got, "{") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestGenerousRetentionIsTolerated(t *testing.T) {
	t.Parallel()
	for role, want := range map[topology.Role]string{
		topology.RoleParked:     "",
		topology.RoleDeadLetter: "short_dead_letter_retention:4d", // a dead letter keeps its age
	} {
		subject := subjectOf(t, plain(t), role, Attributes{AttrRetention: seconds(DefaultRetention)})
		subject.work()[AttrRetention] = seconds(MaxRetention)

		if j := Judge(subject); idsOf(j.Hazards) != want || len(j.Hazards)+len(j.Tolerated) != 1 {
			t.Errorf("%s: got %+v, want %q", role, j, want)
		}
	}
}
