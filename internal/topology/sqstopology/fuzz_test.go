package sqstopology

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Whatever is a policy has one form, which is a policy of the same form; nothing else panics.
func FuzzCanonicalPolicy(f *testing.F) {
	for _, seed := range []string{
		"", "{}", `{"Statement":[]}`, statement(anyone), statement(`"Sid":"","Principal":{"AWS":["arn:aws:iam::123456789012:root",""],"Service":"s"},"Action":["SQS:sendmessage","*"],"Resource":[]`),
		statement(anyone + `,"Condition":{"Bool":{"aws:SecureTransport":[true,"true",1.0,1e9]}},"Other":[1.0,{"a":null}]`), `{"Version":null,"Id":"","Statement":{"Effect":"Deny","Action":"sqs:\u212Aick"}}`,
		`{"Statement":[{"Effect":"Allow","X":1e999},{"Effect":"Allow","X":1.0}]}`, `{"Statement":{"Effect":"Allow","Condition":{"Bool":{"\u0130":1,"i\u0307":2}}}}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, document string) {
		canonical, err := CanonicalPolicy(document)
		if err != nil {
			return
		}
		if again, err := CanonicalPolicy(canonical); err != nil || again != canonical {
			t.Fatalf("%q becomes\n%s\nand then\n%s, %v", document, canonical, again, err)
		}
		want := Attributes{AttrPolicy: document, AttrRedrivePolicy: document, AttrRedriveAllowPolicy: document}
		if diffs := DiffAttributes(want, want.Managed()); len(diffs) > 0 {
			t.Fatalf("%q differs from its one form: %v", document, diffs)
		}
	})
}

// No two topics of a place and convention have a queue in common, whatever they are called, and no name that one derives
// is accepted as another's; what is accepted, SQS takes.
func FuzzSQSNames(f *testing.F) {
	for i, a := range topologytest.OddNames {
		f.Add(uint8(i), a, "", topologytest.OddNames[(i+1)%len(topologytest.OddNames)], "", i%2 == 0)
	}
	f.Add(uint8(0), "orders", "", "orders-dlq", "", false)
	f.Add(uint8(0), "orders", "", "orders.fifo", "", true)
	f.Add(uint8(1), "a-b", "", "a", "b", true)
	f.Add(uint8(1), "a", "dlq", "a-dlq", "", false)
	f.Fuzz(func(t *testing.T, convention uint8, topicA, groupA, topicB, groupB string, fifo bool) {
		c := topology.Conventions()[int(convention)%len(topology.Conventions())]
		a := Identity{Topic: topicA, Convention: c, ConsumerGroup: groupA, FIFO: fifo, Region: "eu-central-1", Account: "123456789012"}
		b := a
		b.Topic, b.ConsumerGroup = topicB, groupB
		for _, id := range []Identity{a, b} {
			if id.Validate(topology.RoleWork) != nil {
				return
			}
			for role, name := range map[topology.Role]string{topology.RoleWork: id.WorkQueueName(), topology.RoleDeadLetter: id.DeadLetterQueueName(), topology.RoleParked: id.ParkedQueueName()} {
				if name == "" {
					continue
				}
				if err := id.validateSQSQueue("queue", name); err != nil {
					t.Fatalf("%+v: %v", id, err)
				}
				where, read, err := ParseARN(id.ARN(name))
				if err != nil || read != name || where.FIFO != fifo {
					t.Fatalf("%+v: ARN %q is read as %+v, %q, %v", id, id.ARN(name), where, read, err)
				}
				topic, what, isFIFO, ok := TopicOf(c, id.ConsumerGroup, name)
				if !ok || topic != id.Topic || what != role || isFIFO != fifo {
					t.Fatalf("%+v: queue %q is read as %q of %q, %t, %t", id, name, what, topic, isFIFO, ok)
				}
			}
		}
		if groupA != "" || groupB != "" || topicA == topicB {
			return // groups share names as on RabbitMQ: see FuzzNames
		}
		for _, name := range []string{a.DeadLetterQueueName(), a.ParkedQueueName()} {
			if name != "" && (name == b.WorkQueueName() || name == b.DeadLetterQueueName() || name == b.ParkedQueueName()) {
				t.Fatalf("%+v and %+v both have the queue %q", a, b, name)
			}
		}
	})
}

// Whatever decodes encodes to something that decodes to the same, and can be drawn and given permissions for.
func FuzzDecodeSQSManifest(f *testing.F) {
	for _, tc := range goldens(f) {
		f.Add(manifestOf(f, tc.spec).Encode())
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		fixedPoint(t, text)
		var loose topology.Manifest
		if json.Unmarshal(text, &loose) == nil {
			loose.Fingerprint = loose.Digest()
			fixedPoint(t, loose.Encode())
		}
	})
}

func fixedPoint(t *testing.T, text []byte) {
	t.Helper()
	m, err := topologytest.CheckRoundTrip(t, text, own.Decode)
	if err != nil {
		return
	}
	topologytest.CheckMermaid(t, own.Draw(m).Mermaid())
	for _, role := range topology.AccessRoles() {
		if _, _, err := IAMPolicy(m, role); err != nil {
			t.Fatal(err)
		}
	}
}

// Whatever topic is accepted has a manifest that reads back, with attributes that read back as the settings they are of.
func FuzzSQSSpec(f *testing.F) {
	f.Add("orders", false, false, 10, int64(5), int64(0), int64(0), int64(0), 0.2)
	f.Add("orders", true, true, 990, int64(1), int64(60), int64(60), int64(3600), 0.0)
	f.Add("o", true, false, 1<<62, int64(43200), int64(1209600), int64(43200), int64(1<<40), 0.99)
	f.Fuzz(func(t *testing.T, topic string, fifo, send bool, retries int, delay, retention, visibility, giveUp int64, jitter float64) {
		s := Spec{
			Identity:      Identity{Topic: topic, FIFO: fifo, Region: "eu-central-1", Account: "123456789012"},
			QueueSettings: QueueSettings{Retention: time.Duration(retention) * time.Second, VisibilityTimeout: time.Duration(visibility) * time.Second},
			Retry:         topology.RetryPolicy{MaxRetries: retries, Delays: []time.Duration{time.Duration(delay) * time.Second}, GiveUpAfter: time.Duration(giveUp) * time.Second, Jitter: jitter},
		}
		s.DeadLetterQueue = s.DeadLetterQueueName()
		if send {
			s.DeadLetterVia, s.ParkedQueue = ViaSend, s.ParkedQueueName()
		}
		m, err := s.Manifest()
		if err != nil {
			return
		}
		fixedPoint(t, m.Encode())
		if back, err := own.Decode(m.Encode()); err != nil || MaxReceiveCount(back) <= retries || MaxReceiveCount(back) > MaxReceives {
			t.Fatalf("%d retries and %d receives; %v", retries, MaxReceiveCount(back), err)
		}
		if settings := SettingsOf(Attributes(m.WorkQueue.Attributes), topology.RoleWork); settings.Retention != 0 && settings.Retention != s.Retention {
			t.Fatalf("retention %s is read as %s", s.Retention, settings.Retention)
		}
		s.Warnings()
	})
}
