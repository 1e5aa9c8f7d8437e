package redistopology_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestFailureKeysShareTheSlot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		topic, existing, want string
		convention            topology.Convention
	}{
		{"orders", "", "{orders}-dlq", ""},
		{"{shop}:orders", "", "{shop}:orders-dlq", ""},
		{"billing", "events", "{events}-billing-dlq", ""},
		{"billing", "a{b}", "a{b}-billing-dlq", ""},
		{"orders", "", "orders-dlq", topology.Shove},
	} {
		spec := redistopology.Spec{Identity: redistopology.Identity{Names: topology.Names{Topic: c.topic, Convention: c.convention}, ExistingStream: c.existing}}
		spec.DeadLetterQueue = spec.FailureKey(topology.RoleDeadLetter)
		m, err := spec.Manifest()
		if err != nil || spec.DeadLetterQueue != c.want {
			t.Fatalf("%+v: got %q, %v", c, spec.DeadLetterQueue, err)
		}
		if err := redistopology.CheckCluster(m); (err != nil) != (c.convention == topology.Shove) {
			t.Errorf("%+v: %v", c, err)
		}
		if read, err := brokers.All.Decode(m.Encode()); err != nil || !bytes.Equal(read.Encode(), m.Encode()) {
			t.Errorf("%+v does not round-trip: %v", c, err)
		}
	}
}

func TestSpecRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*redistopology.Spec){
		"an ACL rule cannot": func(s *redistopology.Spec) { s.Topic = "orders*" },
		"is no hash tag":     func(s *redistopology.Spec) { s.Topic = "a{}b" },
		"allow_message_loss": func(s *redistopology.Spec) { s.DeadLetterQueue = "" },
		"would come back":    func(s *redistopology.Spec) { s.ExistingStream = s.DeadLetterQueue },
		"never trimmed":      func(s *redistopology.Spec) { s.ExistingStream, s.KeepAcked = "events", time.Hour },
		"consumers write":    func(s *redistopology.Spec) { s.BodyField = topology.HeaderCause },
		"longer than 30d":    func(s *redistopology.Spec) { s.Retry.Delays = []time.Duration{redistopology.MaxDelay + time.Second} },
	} {
		spec := redistopology.Spec{Identity: redistopology.Identity{Names: topology.Names{Topic: "orders"}}, DeadLetterQueue: "{orders}-dlq"}
		change(&spec)
		if err := spec.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// FuzzFields: a copy of an entry has all its fields.
func FuzzFields(f *testing.F) {
	f.Add("payload,,a,1,a,2,payload,second")
	f.Add("x-message-id,7,no body,\x00")
	pairs := func(fields []string) (out []string) {
		for i := 0; i+1 < len(fields); i += 2 {
			out = append(out, fields[i]+","+fields[i+1])
		}
		slices.Sort(out)
		return out
	}
	f.Fuzz(func(t *testing.T, text string) {
		fields := strings.Split(text, ",")
		copied, err := redistopology.Decode("", "payload", fields).Encode("payload")
		if err != nil || !slices.Equal(pairs(copied), pairs(fields)) {
			t.Errorf("%q became %q: %v", fields, copied, err)
		}
	})
}
