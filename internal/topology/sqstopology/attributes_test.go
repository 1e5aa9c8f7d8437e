package sqstopology

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSQSAttributes(t *testing.T) {
	t.Parallel()
	usual := Attributes{
		"VisibilityTimeout": "30", "MessageRetentionPeriod": "345600", "DelaySeconds": "0", "ReceiveMessageWaitTimeSeconds": "0", "MaximumMessageSize": "",
		"SqsManagedSseEnabled": "true", "KmsMasterKeyId": "", "Policy": "", "RedriveAllowPolicy": "",
		"RedrivePolicy": `{"deadLetterTargetArn":"arn:aws:sqs:eu-central-1:123456789012:orders-dlq","maxReceiveCount":11}`,
	}
	with := func(changes Attributes) Attributes {
		out := maps.Clone(usual)
		maps.Copy(out, changes)
		return out
	}
	for name, tc := range map[string]struct {
		change func(*Spec)
		want   Attributes
	}{
		"plain":   {func(*Spec) {}, usual},
		"forty":   {func(s *Spec) { s.Retry.MaxRetries = 40 }, with(Attributes{"RedrivePolicy": strings.Replace(usual["RedrivePolicy"], "11", "41", 1)})},
		"send":    {func(s *Spec) { s.DeadLetterVia = ViaSend }, with(Attributes{"RedrivePolicy": strings.Replace(usual["RedrivePolicy"], "11", "50", 1)})},
		"send 41": {func(s *Spec) { s.DeadLetterVia, s.Retry.MaxRetries = ViaSend, 41 }, with(Attributes{"RedrivePolicy": strings.Replace(usual["RedrivePolicy"], "11", "100", 1)})},
		"loss":    {func(s *Spec) { s.DeadLetterQueue, s.AllowMessageLoss, s.Account = "", true, "" }, with(Attributes{"RedrivePolicy": ""})},
		"managed": {func(s *Spec) { s.SSE = SSEManaged }, usual},
		"none":    {func(s *Spec) { s.SSE = SSENone }, with(Attributes{"SqsManagedSseEnabled": "false"})},
		"kms":     {func(s *Spec) { s.KMSKey = "k" }, with(Attributes{"SqsManagedSseEnabled": "false", "KmsMasterKeyId": "k", "KmsDataKeyReusePeriodSeconds": "300"})},
		"everything": {func(s *Spec) {
			s.QueueSettings = QueueSettings{
				VisibilityTimeout: time.Hour, Retention: MaxRetention, Delay: time.Second, ReceiveWait: 20 * time.Second, MaxMessageSize: 2048,
				SSE: SSEKMS, KMSKey: "k", KMSDataKeyReuse: topology.Day, Policy: `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`,
			}
		}, with(Attributes{
			"VisibilityTimeout": "3600", "MessageRetentionPeriod": "1209600", "DelaySeconds": "1", "ReceiveMessageWaitTimeSeconds": "20", "MaximumMessageSize": "2048",
			"SqsManagedSseEnabled": "false", "KmsMasterKeyId": "k", "KmsDataKeyReusePeriodSeconds": "86400",
			"Policy": `{"Version":"2008-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`,
		})},
		"fifo": {func(s *Spec) { s.FIFO, s.DeadLetterQueue = true, "orders-dlq.fifo" }, with(Attributes{
			"FifoQueue": "true", "ContentBasedDeduplication": "false", "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue",
			"RedrivePolicy": strings.Replace(usual["RedrivePolicy"], "orders-dlq", "orders-dlq.fifo", 1),
		})},
	} {
		s := plain(t)
		tc.change(&s)
		got, err := s.Attributes()
		if err != nil || !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s:\n got %v\nwant %v (%v)", name, got, tc.want, err)
		}
		if diffs := DiffAttributes(got, got.NonEmpty()); len(diffs) > 0 || len(got.Repair(got.NonEmpty())) > 0 {
			t.Errorf("%s: what is not set differs from what is not there: %v", name, diffs)
		}
	}
	unplaced := plain(t)
	unplaced.Account = ""
	_, err := unplaced.Attributes()
	topologytest.ExpectError(t, err, `topic "orders"`, "account id is not known")
	unplaced.DeadLetterQueue, unplaced.AllowMessageLoss = "", true
	_, err = unplaced.Manifest()
	topologytest.ExpectError(t, err, `topic "orders"`, "URLs and ARNs")
}

func TestSQSFailureQueueAttributes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		end    FailureQueue
		allow  string
		retain string
	}{
		"dead":         {FailureQueue{Identity: here, Role: topology.RoleDeadLetter}, `{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:eu-central-1:123456789012:orders"]}`, "1209600"},
		"its own name": {FailureQueue{Identity: here, Role: topology.RoleDeadLetter, Name: "failures"}, `{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:eu-central-1:123456789012:orders"]}`, "1209600"},
		"of another": {
			FailureQueue{Identity: here, Role: topology.RoleDeadLetter, SourceQueue: "invoices", QueueSettings: QueueSettings{Retention: 5 * topology.Day}},
			`{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:eu-central-1:123456789012:invoices"]}`, "432000",
		},
		"parked": {FailureQueue{Identity: Identity{Topic: "orders"}, Role: topology.RoleParked}, `{"redrivePermission":"denyAll"}`, "1209600"},
	} {
		got, err := tc.end.Attributes()
		if err != nil || got[AttrRedriveAllowPolicy] != tc.allow || got[AttrRetention] != tc.retain || got[AttrRedrivePolicy] != "" {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	_, err := FailureQueue{Identity: Identity{Topic: "orders"}, Role: topology.RoleDeadLetter}.Attributes()
	topologytest.ExpectError(t, err, `"orders-dlq"`, "account id is not known")
}

func TestDiffSQSAttributes(t *testing.T) {
	t.Parallel()
	spec := plain(t)
	spec.Policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"123456789012"},"Action":"sqs:SendMessage","Resource":"*"}}`
	want, err := spec.Attributes()
	if err != nil {
		t.Fatal(err)
	}
	kms := maps.Clone(want)
	maps.Copy(kms, Attributes{AttrManagedSSE: "false", AttrKMSKey: "k", AttrKMSReuse: "300"})
	fifo, err := fifo(t).Attributes()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		want    Attributes
		changes Attributes
		keys    string
		repair  Attributes
		says    string
	}{
		"nothing": {want, nil, "", Attributes{}, ""},
		"live only": {want, Attributes{
			"QueueArn": "arn:aws:sqs:eu-central-1:123456789012:orders", "ApproximateNumberOfMessages": "5", "CreatedTimestamp": "1700000000",
		}, "", Attributes{}, ""},
		"another text": {want, Attributes{
			AttrVisibilityTimeout: "030", AttrRedrivePolicy: `{"maxReceiveCount":"11", "deadLetterTargetArn":"arn:aws:sqs:eu-central-1:123456789012:orders-dlq"}`,
			AttrPolicy:             `{"Statement":[{"Resource":["*"],"Action":["SQS:SendMessage"],"Principal":{"AWS":["arn:aws:iam::123456789012:root"]},"Effect":"Allow"}],"Version":"2012-10-17"}`,
			AttrRedriveAllowPolicy: `{"redrivePermission":"allowAll"}`, AttrKMSReuse: "600",
		}, "", Attributes{}, ""},
		"number": {
			want,
			Attributes{AttrVisibilityTimeout: "31"},
			AttrVisibilityTimeout,
			Attributes{AttrVisibilityTimeout: "30"},
			"after 31s instead of 30s",
		},
		"default": {want, Attributes{AttrRetention: ""}, "", Attributes{}, ""},
		"no number": {
			want,
			Attributes{AttrRetention: "x"},
			AttrRetention,
			Attributes{AttrRetention: "345600"},
			"x after it was sent instead of 4d",
		},
		"count": {
			want,
			Attributes{AttrRedrivePolicy: strings.Replace(want[AttrRedrivePolicy], "11", "10", 1)},
			AttrRedrivePolicy,
			Attributes{AttrRedrivePolicy: want[AttrRedrivePolicy]},
			"after 10 receives instead of 11",
		},
		"redrive gone": {
			want,
			Attributes{AttrRedrivePolicy: ""},
			AttrRedrivePolicy,
			Attributes{AttrRedrivePolicy: want[AttrRedrivePolicy]},
			"until its retention ends",
		},
		"redrive, text": {
			want,
			Attributes{AttrRedrivePolicy: "{"},
			AttrRedrivePolicy,
			Attributes{AttrRedrivePolicy: want[AttrRedrivePolicy]},
			"instead of",
		},
		"allow": {
			want,
			Attributes{AttrRedriveAllowPolicy: `{"redrivePermission":"denyAll"}`},
			AttrRedriveAllowPolicy,
			Attributes{AttrRedriveAllowPolicy: ""},
			"from no queue instead of any queue",
		},
		"policy": {
			want,
			Attributes{AttrPolicy: ""},
			AttrPolicy,
			Attributes{AttrPolicy: spec.Policy},
			"no longer allows",
		},
		"policy, broken": {
			want,
			Attributes{AttrPolicy: "nope"},
			AttrPolicy,
			Attributes{AttrPolicy: spec.Policy},
			"no longer allows",
		},
		"to a key": {
			want,
			Attributes{AttrManagedSSE: "", AttrKMSKey: "k", AttrKMSReuse: "600"},
			AttrKMSKey + " " + AttrManagedSSE,
			Attributes{AttrManagedSSE: "true", AttrKMSKey: ""},
			"with the key k",
		},
		"not encrypted": {
			want,
			Attributes{AttrManagedSSE: "false"},
			AttrManagedSSE,
			Attributes{AttrManagedSSE: "true", AttrKMSKey: ""},
			"not encrypted",
		},
		"no key": {
			kms,
			Attributes{AttrKMSKey: "", AttrManagedSSE: "true", AttrKMSReuse: ""},
			AttrKMSKey + " " + AttrManagedSSE,
			Attributes{AttrManagedSSE: "false", AttrKMSKey: "k", AttrKMSReuse: "300"},
			"not encrypted with the key k",
		},
		"another key": {
			kms,
			Attributes{AttrKMSKey: "other"},
			AttrKMSKey,
			Attributes{AttrManagedSSE: "false", AttrKMSKey: "k", AttrKMSReuse: "300"},
			"key other instead of k",
		},
		"reuse": {
			kms,
			Attributes{AttrKMSReuse: "600"},
			AttrKMSReuse,
			Attributes{AttrManagedSSE: "false", AttrKMSKey: "k", AttrKMSReuse: "300"},
			"10m instead of 5m",
		},
		"not FIFO": {
			fifo,
			Attributes{AttrFIFO: "", AttrContentBasedDedup: "", AttrDeduplicationScope: "", AttrFIFOThroughputLimit: ""},
			AttrFIFO,
			Attributes{},
			"this is a standard queue",
		},
		"FIFO": {
			want,
			Attributes{AttrFIFO: "true", AttrDeduplicationScope: "messageGroup"},
			AttrFIFO,
			Attributes{},
			"this is a FIFO queue",
		},
		"scope": {
			fifo,
			Attributes{AttrDeduplicationScope: "messageGroup"},
			AttrDeduplicationScope,
			Attributes{AttrDeduplicationScope: "queue"},
			"per messageGroup instead of queue",
		},
		"two": {
			want,
			Attributes{AttrDelay: "5", AttrMaxMessageSize: "2048"},
			AttrDelay + " " + AttrMaxMessageSize,
			Attributes{AttrDelay: "0", AttrMaxMessageSize: "1048576"},
			"delayed by 5s",
		},
	} {
		have := tc.want.NonEmpty()
		maps.Copy(have, tc.changes)
		before := maps.Clone(have)
		diffs := DiffAttributes(tc.want, have)
		var keys, texts []string
		for _, d := range diffs {
			keys, texts = append(keys, d.Key), append(texts, d.Explanation)
			if d.Want == d.Live || d.Explanation == "" ||
				strings.ContainsAny(d.Explanation, "{}") && !strings.Contains(d.Explanation, `{"`) {
				t.Errorf("%s: %+v", name, d)
			}
		}
		if strings.Join(keys, " ") != tc.keys || !strings.Contains(strings.Join(texts, "\n"), tc.says) {
			t.Errorf("%s: differences %v: %q", name, keys, texts)
		}
		repair := tc.want.Repair(have)
		if !reflect.DeepEqual(repair, tc.repair) {
			t.Errorf("%s: repaired by %v, want %v", name, repair, tc.repair)
		}
		if !reflect.DeepEqual(have, before) {
			t.Errorf("%s: the live attributes were changed", name)
		}
		if slices.Contains(keys, AttrFIFO) {
			continue // cannot be repaired
		}
		maps.Copy(have, repair)
		if left := DiffAttributes(tc.want, have); len(left) > 0 {
			t.Errorf("%s: still different after the repair: %v", name, left)
		}
	}
}

func TestSQSDifferenceString(t *testing.T) {
	t.Parallel()
	diffs := DiffAttributes(Attributes{}, Attributes{AttrKMSKey: "k", AttrManagedSSE: "true"})
	const want = "Messages are encrypted with the key k. Producers and consumers need permission on it. " +
		"KmsMasterKeyId is k on the broker, and not set in the configuration."
	if len(diffs) != 1 || diffs[0].String() != want {
		t.Errorf("%v", diffs)
	}
}

// Two queues differ exactly where what is managed of them does, and no two attributes have the same explanation.
func TestSQSManaged(t *testing.T) {
	t.Parallel()
	for _, tc := range goldens(t) {
		want, err := tc.spec.Attributes()
		if err != nil {
			t.Fatal(err)
		}
		managed := want.Managed()
		if !reflect.DeepEqual(managed, managed.Managed()) || !reflect.DeepEqual(managed, want.NonEmpty().Managed()) ||
			len(DiffAttributes(want, managed)) > 0 {
			t.Errorf("%s: %v has no one form: %v", tc.name, want, managed)
		}
		for name, value := range managed {
			if value == "" {
				t.Errorf("%s: %s is empty", tc.name, name)
			}
		}
	}
	for name := range defaults {
		if effects[name].summary == "" {
			t.Errorf("%s has no explanation", name)
		}
	}
}

func TestSQSSettingsOf(t *testing.T) {
	t.Parallel()
	for _, tc := range goldens(t) {
		attributes, err := tc.spec.Attributes()
		if err != nil {
			t.Fatal(err)
		}
		read := tc.spec
		read.QueueSettings = SettingsOf(attributes.NonEmpty(), topology.RoleWork)
		again, err := read.Attributes()
		if err != nil || !reflect.DeepEqual(again, attributes) {
			t.Errorf("%s: settings %+v give %v, %v", tc.name, read.QueueSettings, again, err)
		}
		for _, end := range tc.ends {
			attributes, err := end.Attributes()
			if err != nil {
				t.Fatal(err)
			}
			if got := SettingsOf(attributes.NonEmpty(), end.Role); !reflect.DeepEqual(got, QueueSettings{}) {
				t.Errorf("%s: the settings of %q are %+v", tc.name, end.QueueName(), got)
			}
		}
	}
	got := SettingsOf(Attributes{AttrRetention: "345600", AttrManagedSSE: "false"}, topology.RoleDeadLetter)
	if want := (QueueSettings{Retention: DefaultRetention, SSE: SSENone}); !reflect.DeepEqual(got, want) {
		t.Errorf("a dead-letter queue of AWS's defaults has the settings %+v", got)
	}
}

// What is not configured is AWS's default, and that depends on where and when the queue was made.
func TestSQSMessageSizeByDefault(t *testing.T) {
	t.Parallel()
	s := plain(t)
	for _, tc := range []struct {
		size       int
		have, want string // want is what is set
	}{
		{0, "1048576", ""},
		{0, "262144", ""},
		{0, "", ""},
		{0, "2048", "1048576"},
		{MaxMessageSize, "262144", "1048576"},
		{OldMaxMessageSize, "1048576", "262144"},
		{OldMaxMessageSize, "262144", ""},
	} {
		s.MaxMessageSize = tc.size
		want, err := s.Attributes()
		if err != nil {
			t.Fatal(err)
		}
		if _, sent := want.NonEmpty()[AttrMaxMessageSize]; sent != (tc.size != 0) {
			t.Errorf("%d: the queue is made with %v", tc.size, want.NonEmpty())
		}
		have := want.NonEmpty()
		have[AttrMaxMessageSize] = tc.have
		if got := want.Repair(have)[AttrMaxMessageSize]; got != tc.want || (got == "") != (want.ManagedOn(have)[AttrMaxMessageSize] == have.Managed()[AttrMaxMessageSize]) {
			t.Errorf("%d on a queue of %s: set to %q, shown as %v", tc.size, tc.have, got, want.ManagedOn(have))
		}
		if read := SettingsOf(have, topology.RoleWork).MaxMessageSize; tc.size == 0 && tc.want == "" && read != 0 {
			t.Errorf("a queue of %s is read as %d", tc.have, read)
		}
	}
}

// A topic that is imported has a retry policy that it can have.
func TestSQSIdleWait(t *testing.T) {
	t.Parallel()
	for _, fifo := range []bool{false, true} {
		for _, visibility := range []string{"0", "30", "60", "39600", "43200"} {
			for _, retention := range []string{"3600", "345600", "1209600"} {
				for _, retries := range []int{1, 4, 10, 999} {
					s := plain(t)
					if s.FIFO = fifo; fifo {
						s.DeadLetterQueue = "orders-dlq.fifo"
					}
					live := Attributes{AttrVisibilityTimeout: visibility, AttrRetention: retention, AttrFIFO: map[bool]string{true: "true"}[fifo]}
					wait := live.RedeliveryDelay(retries, topology.DefaultJitter)
					s.Retention, s.Retry = live.Retention(), topology.RetryPolicy{MaxRetries: retries, Delays: []time.Duration{wait}, Jitter: topology.DefaultJitter}
					if err := s.Validate(); err != nil {
						t.Errorf("FIFO %t, %ss, %d retries: %v", fifo, visibility, retries, err)
					}
					if usual := max(live.VisibilityTimeout(), DefaultVisibilityTimeout); retries == 1 && usual <= time.Minute && wait != usual {
						t.Errorf("FIFO %t, %ss: waits %s", fifo, visibility, wait)
					}
				}
			}
		}
	}
}

func TestSQSAttributesRead(t *testing.T) {
	t.Parallel()
	a := Attributes{
		"QueueArn": "arn", "ApproximateNumberOfMessages": "1", "ApproximateNumberOfMessagesNotVisible": "2", "ApproximateNumberOfMessagesDelayed": "3",
		AttrVisibilityTimeout: "60", AttrDelay: "x", AttrRetention: "99999999999999999999",
	}
	visible, inFlight, delayed := a.Messages()
	if a.ARN() != "arn" || visible != 1 || inFlight != 2 || delayed != 3 || a.VisibilityTimeout() != time.Minute || a.Delay() != 0 || a.Retention() != 0 || a.MaxMessageSize() != MaxMessageSize || a.FIFO() {
		t.Errorf("%v is read as %d, %d, %d, %s", a, visible, inFlight, delayed, a.VisibilityTimeout())
	}
	for text, ok := range map[string]bool{
		`{"deadLetterTargetArn":"a","maxReceiveCount":5}`: true, `{"deadLetterTargetArn":"a","maxReceiveCount":"5"}`: true,
		"": false, "{": false, "[]": false, `{"deadLetterTargetArn":"a"}`: false, `{"maxReceiveCount":5}`: false, `{"deadLetterTargetArn":"a","maxReceiveCount":0}`: false,
		`{"deadLetterTargetArn":"a","maxReceiveCount":1001}`: false, `{"deadLetterTargetArn":"a","maxReceiveCount":1.5}`: false,
	} {
		arn, count, got := Attributes{AttrRedrivePolicy: text}.RedriveTarget()
		if got != ok || ok && (arn != "a" || count != 5) {
			t.Errorf("%q is read as %q, %d, %t", text, arn, count, got)
		}
	}
}

// Whose messages a dead-letter queue takes is read back from what it was given, and from nothing that means something else.
func TestSourceQueuesIn(t *testing.T) {
	t.Parallel()
	dead := FailureQueue{Identity: here, Role: topology.RoleDeadLetter}
	parked := FailureQueue{Identity: here, Role: topology.RoleParked}
	of := func(sources ...string) string {
		return topology.CanonicalJSON(map[string]any{redrivePermission: "byQueue", redriveSources: sources})
	}
	for name, c := range map[string]struct {
		end          FailureQueue
		policy, want string
	}{
		"another queue":       {dead, of(here.ARN("invoices")), "invoices"},
		"its topic's":         {dead, of(here.ARN("orders")), ""},
		"two queues":          {dead, of(here.ARN("orders"), here.ARN("invoices")), "invoices orders"},
		"in another region":   {dead, of("arn:aws:sqs:us-east-1:123456789012:invoices"), ""},
		"in another account":  {dead, of("arn:aws:sqs:eu-central-1:210987654321:invoices"), ""},
		"everybody":           {dead, `{"redrivePermission":"allowAll"}`, ""},
		"nothing":             {dead, "", ""},
		"no policy":           {dead, "{", ""},
		"not an ARN":          {dead, of("invoices"), ""},
		"of a parked queue":   {parked, of(here.ARN("invoices")), ""},
		"denied, with a list": {dead, `{"redrivePermission":"denyAll","sourceQueueArns":["` + here.ARN("invoices") + `"]}`, ""},
	} {
		if got := c.end.SourceQueuesIn(Attributes{AttrRedriveAllowPolicy: c.policy}); strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	end := dead
	end.SourceQueue = "invoices"
	attributes, err := end.Attributes()
	if err != nil {
		t.Fatal(err)
	}
	if got := dead.SourceQueuesIn(attributes); strings.Join(got, " ") != "invoices" {
		t.Errorf("of what it was given itself: %q", got)
	}
}
