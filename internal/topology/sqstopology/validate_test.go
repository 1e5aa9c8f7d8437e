package sqstopology

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSQSSpecRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change     func(*Spec)
		essentials []string
	}{
		"name":            {func(s *Spec) { s.Topic = "a.b" }, []string{`"a.b"`}},
		"no dead end":     {func(s *Spec) { s.DeadLetterQueue = "" }, []string{"no dead-letter queue", `"orders-dlq"`, "allow_message_loss = true"}},
		"via":             {func(s *Spec) { s.DeadLetterVia = "pigeon" }, []string{`"pigeon"`, `"redrive" or "send"`}},
		"redrive nowhere": {func(s *Spec) { s.DeadLetterQueue, s.AllowMessageLoss, s.DeadLetterVia = "", true, ViaRedrive }, []string{`dead_letter_via = "redrive"`, "no dead-letter queue"}},
		"send nowhere":    {func(s *Spec) { s.DeadLetterQueue, s.DeadLetterVia = "", ViaSend }, []string{`dead_letter_via = "send"`, "set dead_letter_queue"}},
		"itself":          {func(s *Spec) { s.DeadLetterQueue = "orders" }, []string{`"orders"`, "itself uses this name"}},
		"migrating":       {func(s *Spec) { s.DeadLetterQueue = "orders-migrating" }, []string{"itself uses this name"}},
		"both":            {func(s *Spec) { s.DeadLetterQueue, s.ParkedQueue = "bad", "bad" }, []string{`"bad" is both`}},
		"dots":            {func(s *Spec) { s.DeadLetterQueue = "orders.dlq" }, []string{"dead-letter queue", `a "."`}},
		"long":            {func(s *Spec) { s.DeadLetterQueue = strings.Repeat("x", 81) }, []string{"81 characters", "shorten it by 1"}},
		"standard to FIFO": {
			func(s *Spec) { s.DeadLetterQueue = "orders-dlq.fifo" },
			[]string{`"orders-dlq.fifo"`, "of the same type", "fifo = true"},
		},
		"FIFO to standard": {func(s *Spec) { s.FIFO = true }, []string{`"orders-dlq"`, `call it "orders-dlq.fifo"`}},
		"parked, shove":    {func(s *Spec) { s.Convention, s.ParkedQueue = topology.Shove, "bad" }, []string{"shove", "no parked queue"}},
		"parked, type":     {func(s *Spec) { s.ParkedQueue = "bad.fifo" }, []string{`parked queue "bad.fifo"`}},
		"park nowhere":     {func(s *Spec) { s.Park = topology.ParkPublish }, []string{`park = "publish"`, "no parked queue"}},
		"park":             {func(s *Spec) { s.Park = "keep" }, []string{`park "keep"`}},

		"handler": {
			func(s *Spec) { s.HandlerTimeout = time.Minute },
			[]string{"visibility_timeout 30s", "handler_timeout 1m", "set visibility_timeout to 1m or more"},
		},
		"handler, rounded":  {func(s *Spec) { s.HandlerTimeout = 30500 * time.Millisecond }, []string{"to 31s or more"}},
		"handler, too long": {func(s *Spec) { s.HandlerTimeout = 12 * time.Hour }, []string{"handler_timeout 12h", "11h59m"}},
		"handler, negative": {func(s *Spec) { s.HandlerTimeout = -time.Second }, []string{"handler_timeout -1s"}},

		"strategy":     {func(s *Spec) { s.Retry.Strategy = topology.Republish }, []string{`"republish"`, `"in_place"`, "invisible"}},
		"hold_from":    {func(s *Spec) { s.Retry.HoldFrom = time.Second }, []string{"hold_from", "leave them out"}},
		"negative":     {func(s *Spec) { s.Retry.MaxRetries = -1 }, []string{"retry.max_retries -1"}},
		"no delays":    {func(s *Spec) { s.Retry.Delays = nil }, []string{`"orders" retries 10 times`, "retry.delays"}},
		"jitter":       {func(s *Spec) { s.Retry.Jitter = 1 }, []string{"retry.jitter 1"}},
		"jitter, NaN":  {func(s *Spec) { s.Retry.Jitter = math.NaN() }, []string{"retry.jitter NaN"}},
		"give up":      {func(s *Spec) { s.Retry.GiveUpAfter = -1 }, []string{"retry.give_up_after"}},
		"give up late": {func(s *Spec) { s.Retry.GiveUpAfter = 4 * topology.Day }, []string{"retry.give_up_after 4d", "retention of 4d", "silently", "up to 14d"}},
		"order":        {func(s *Spec) { s.Retry.Delays = topologytest.Durations(t, "5s 1s") }, []string{"retry.delays", "shortest first"}},
		"milliseconds": {func(s *Spec) { s.Retry.Delays = topologytest.Durations(t, "500ms") }, []string{"delay 500ms", "whole seconds", "use 1s"}},
		"over 12 hours": {func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 1, Delays: topologytest.Durations(t, "13h"), Jitter: 0.2}
		}, []string{"delay 13h", "12h", "11h59m", "up to 15h36m; shorten it"}},
		"just 12 hours": {func(s *Spec) { s.Retry = topology.RetryPolicy{MaxRetries: 1, Delays: topologytest.Durations(t, "12h")} }, []string{"delay 12h", "11h59m is usable; shorten it"}},
		"with jitter": {func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 1, Delays: topologytest.Durations(t, "11h"), Jitter: 0.2}
		}, []string{"delay 11h", "up to 13h12m", "or lower retry.jitter"}},
		"receives":       {func(s *Spec) { s.Retry.MaxRetries = 1000; s.Retry.Delays = topologytest.Durations(t, "1s") }, []string{"retry.max_retries 1000", "at most 1000", "to 999 or less"}},
		"receives, most": {func(s *Spec) { s.Retry.MaxRetries = math.MaxInt; s.Retry.Delays = topologytest.Durations(t, "1s") }, []string{"to 999 or less"}},
		"receives, send": {func(s *Spec) {
			s.Retry.MaxRetries, s.DeadLetterVia, s.Retry.Delays = 991, ViaSend, topologytest.Durations(t, "1s")
		}, []string{"retry.max_retries 991", `"send"`, "10 for crashes", "to 990 or less"}},

		"retention": {
			func(s *Spec) {
				s.Retry = topology.RetryPolicy{MaxRetries: 10, Delays: topologytest.Durations(t, "11h")}
			},
			[]string{`topic "orders"`, "up to 4d14h", "for 4d", "silently", "raise retention to 4d14h6m or more"},
		},
		"retention, jitter": {func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 10, Delays: topologytest.Durations(t, "9h"), Jitter: 0.2}
		}, []string{"up to 4d12h", "4d12h6m or more"}},
		"retention, handlers": {func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 10, Delays: topologytest.Durations(t, "9h")}
			s.HandlerTimeout, s.VisibilityTimeout = time.Hour, time.Hour
		}, []string{"up to 4d5h", ", every handler's full timeout included"}},
		"retention, delay": {func(s *Spec) {
			s.Retention, s.Delay, s.Retry = 2*time.Minute, time.Minute, topology.RetryPolicy{MaxRetries: 1, Delays: topologytest.Durations(t, "1m")}
		}, []string{"up to 2m", "raise retention to 3m"}},
		"retention, none": {func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 40, Delays: topologytest.Durations(t, "11h")}
		}, []string{"even the maximum retention is too short"}},
		"retention, huge": {func(s *Spec) {
			s.DeadLetterQueue, s.AllowMessageLoss = "", true
			s.Retry = topology.RetryPolicy{MaxRetries: math.MaxInt, Delays: topologytest.Durations(t, "11h")}
		}, []string{"even the maximum retention is too short"}},
		"FIFO, all in one": {func(s *Spec) {
			s.FIFO, s.DeadLetterQueue = true, "orders-dlq.fifo"
			s.Retry = topology.RetryPolicy{MaxRetries: 20, Delays: topologytest.Durations(t, "30m"), Jitter: 0.2}
		}, []string{"retry.max_retries 20", "one receive", "take up to 12h", "11h59m is usable", "give_up_after"}},
		"dead-letter retention": {func(s *Spec) { s.DeadLetterRetention = 3 * topology.Day }, []string{`"orders-dlq" keeps messages for 3d`, "for 4d", "first send", "to 4d or more", "up to 14d"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := plain(t)
			tc.change(&s)
			topologytest.ExpectError(t, s.Validate(), tc.essentials...)
			if _, err := s.Manifest(); err == nil {
				t.Error("the manifest of a topologytest.Refused topic is computed")
			}
		})
	}
}

func TestSQSSpecAccepted(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Spec){
		"plain":         func(*Spec) {},
		"most receives": func(s *Spec) { s.Retry.MaxRetries, s.Retry.Delays = 999, topologytest.Durations(t, "1s") },
		"most, sent": func(s *Spec) {
			s.Retry.MaxRetries, s.DeadLetterVia, s.Retry.Delays = 990, ViaSend, topologytest.Durations(t, "1s")
		},
		"longest delay": func(s *Spec) {
			s.Retry = topology.RetryPolicy{
				MaxRetries: 1, Delays: []time.Duration{MaxRetryDelay},
			}
		},
		"own name":  func(s *Spec) { s.DeadLetterQueue = "all-failures" },
		"another's": func(s *Spec) { s.DeadLetterQueue = "invoices-dlq" },
		"loss":      func(s *Spec) { s.DeadLetterQueue, s.AllowMessageLoss = "", true },
		"loss, many": func(s *Spec) {
			s.DeadLetterQueue, s.AllowMessageLoss, s.Retry.MaxRetries, s.Retry.Delays = "", true, 5000, topologytest.Durations(t, "1s")
		},
		"no retries": func(s *Spec) { s.Retry = topology.RetryPolicy{} },
		"handler":    func(s *Spec) { s.HandlerTimeout = DefaultVisibilityTimeout },
		"given up in time": func(s *Spec) {
			s.Retry = topology.RetryPolicy{MaxRetries: 40, Delays: topologytest.Durations(t, "11h"), GiveUpAfter: 3 * topology.Day}
		},
		"long retention": func(s *Spec) {
			s.Retention, s.Retry = MaxRetention, topology.RetryPolicy{MaxRetries: 10, Delays: topologytest.Durations(t, "11h")}
		},
		"FIFO, shorter dead": func(s *Spec) {
			s.FIFO, s.DeadLetterQueue, s.DeadLetterRetention = true, "orders-dlq.fifo", topology.Day
		},
		"FIFO, given up": func(s *Spec) {
			s.FIFO, s.DeadLetterQueue = true, "orders-dlq.fifo"
			s.Retry = topology.RetryPolicy{MaxRetries: 20, Delays: topologytest.Durations(t, "30m"), Jitter: 0.2, GiveUpAfter: 6 * time.Hour}
		},
		"same retention": func(s *Spec) { s.DeadLetterRetention = DefaultRetention },
		"park rejects":   func(s *Spec) { s.ParkedQueue, s.Park, s.DeadLetterVia = "bad", topology.ParkReject, ViaSend },
		"not placed":     func(s *Spec) { s.Region, s.Account = "", "" },
	} {
		s := plain(t)
		change(&s)
		if err := s.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSQSSettingsRefused(t *testing.T) {
	t.Parallel()
	many := map[string]string{}
	for i := range MaxQueueTags + 1 {
		many[fmt.Sprint(i)] = ""
	}
	fifo := func(q QueueSettings) FailureQueue {
		return FailureQueue{Identity: Identity{Topic: "orders", FIFO: true}, Role: topology.RoleDeadLetter, QueueSettings: q}
	}
	standard := func(q QueueSettings) FailureQueue {
		return FailureQueue{Identity: Identity{Topic: "orders"}, Role: topology.RoleParked, QueueSettings: q}
	}
	for name, tc := range map[string]struct {
		end        FailureQueue
		essentials []string
	}{
		"visibility":         {standard(QueueSettings{VisibilityTimeout: 12*time.Hour + time.Second}), []string{"visibility_timeout 12h1s", "0s to 12h"}},
		"visibility, below":  {standard(QueueSettings{VisibilityTimeout: -time.Second}), []string{"visibility_timeout -1s"}},
		"visibility, ms":     {standard(QueueSettings{VisibilityTimeout: 1500 * time.Millisecond}), []string{"visibility_timeout 1.5s", "whole seconds", "use 2s"}},
		"retention":          {standard(QueueSettings{Retention: 59 * time.Second}), []string{"retention 59s", "1m to 14d"}},
		"retention, above":   {standard(QueueSettings{Retention: 15 * topology.Day}), []string{"retention 15d", "1m to 14d"}},
		"delay":              {standard(QueueSettings{Delay: 901 * time.Second}), []string{"delay 15m1s", "0s to 15m"}},
		"receive wait":       {standard(QueueSettings{ReceiveWait: 21 * time.Second}), []string{"receive_wait 21s", "0s to 20s"}},
		"size":               {standard(QueueSettings{MaxMessageSize: 1023}), []string{"max_message_size 1023", "1024 to 1048576"}},
		"size, above":        {standard(QueueSettings{MaxMessageSize: 1048577}), []string{"max_message_size 1048577"}},
		"encryption":         {standard(QueueSettings{SSE: "rot13"}), []string{`encryption "rot13"`, `"sqs", "kms", "none"`}},
		"no key":             {standard(QueueSettings{SSE: SSEKMS}), []string{"needs a key", "kms_key", `"alias/aws/sqs"`}},
		"key":                {standard(QueueSettings{SSE: SSENone, KMSKey: "k"}), []string{`kms_key "k"`, `"none"`}},
		"reuse":              {standard(QueueSettings{KMSDataKeyReuse: time.Hour}), []string{"kms_data_key_reuse 1h", "without kms_key"}},
		"reuse, below":       {standard(QueueSettings{KMSKey: "k", KMSDataKeyReuse: 59 * time.Second}), []string{"kms_data_key_reuse 59s", "1m to 1d"}},
		"reuse, above":       {standard(QueueSettings{KMSKey: "k", KMSDataKeyReuse: topology.Day + time.Second}), []string{"kms_data_key_reuse 1d1s"}},
		"deduplication":      {standard(QueueSettings{ContentBasedDeduplication: true}), []string{"content_based_deduplication", "only on FIFO"}},
		"scope":              {standard(QueueSettings{DeduplicationScope: ScopeQueue}), []string{"deduplication_scope", "only on FIFO"}},
		"limit":              {standard(QueueSettings{ThroughputLimit: LimitPerQueue}), []string{"throughput_limit", "fifo = true"}},
		"fifo, scope":        {fifo(QueueSettings{DeduplicationScope: "x"}), []string{`deduplication_scope "x"`, `"queue", "messageGroup"`}},
		"fifo, limit":        {fifo(QueueSettings{ThroughputLimit: "x"}), []string{`throughput_limit "x"`, `"perQueue", "perMessageGroupId"`}},
		"high throughput":    {fifo(QueueSettings{ThroughputLimit: LimitPerGroupID}), []string{`"perMessageGroupId"`, `deduplication_scope = "messageGroup"`}},
		"policy":             {standard(QueueSettings{Policy: "{"}), []string{"policy", "not JSON"}},
		"many tags":          {standard(QueueSettings{Tags: many}), []string{"there are 51", "at most 50", "leave 1 out"}},
		"aws tag":            {standard(QueueSettings{Tags: map[string]string{"AWS:x": ""}}), []string{`"AWS:x"`, "reserved"}},
		"empty tag":          {standard(QueueSettings{Tags: map[string]string{"": ""}}), []string{"empty key"}},
		"long tag":           {standard(QueueSettings{Tags: map[string]string{strings.Repeat("ü", 129): ""}}), []string{"129 characters", "allows 128"}},
		"long value":         {standard(QueueSettings{Tags: map[string]string{"k": strings.Repeat("x", 257)}}), []string{"257 characters", "allows 256"}},
		"character":          {standard(QueueSettings{Tags: map[string]string{"k": "a;b"}}), []string{`"a;b"`, "letters, digits"}},
		"role":               {FailureQueue{Identity: here, Role: topology.RoleWork}, []string{`role "work"`}},
		"name":               {FailureQueue{Identity: here, Role: topology.RoleDeadLetter, Name: "orders"}, []string{"itself uses this name"}},
		"no parked queue":    {FailureQueue{Identity: Identity{Topic: "o", Convention: topology.Shove}, Role: topology.RoleParked}, []string{"parked queue", "shove"}},
		"source of a parked": {FailureQueue{Identity: here, Role: topology.RoleParked, SourceQueue: "x"}, []string{`source_queue "x"`, "leave it out"}},
		"source, itself":     {FailureQueue{Identity: here, Role: topology.RoleDeadLetter, SourceQueue: "orders-dlq"}, []string{"itself"}},
		"source, other type": {FailureQueue{Identity: here, Role: topology.RoleDeadLetter, SourceQueue: "x.fifo"}, []string{`source_queue "x.fifo"`}},
		"topic":              {FailureQueue{Identity: Identity{Topic: "x-dlq"}, Role: topology.RoleDeadLetter}, []string{`"x-dlq"`}},
		"two at a time":      {fifo(QueueSettings{SSE: "x", DeduplicationScope: "y"}), []string{`"x"`, `"y"`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topologytest.ExpectError(t, tc.end.Validate(), tc.essentials...)
			if _, err := tc.end.Attributes(); err == nil {
				t.Error("the attributes of a topologytest.Refused queue are computed")
			}
		})
	}
}

func TestSQSWarnings(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: warnings of a configuration")
	for name, tc := range map[string]struct {
		change func(*Spec)
		ids    string
		says   []string
	}{
		"plain": {func(*Spec) {}, "", nil},
		"few retries": {
			func(s *Spec) { s.Retry.MaxRetries = 2 }, WarnFewReceives,
			[]string{`"orders"`, "after 3 receives", "retry.max_retries = 2", "Defer"},
		},
		"no retries":      {func(s *Spec) { s.Retry = topology.RetryPolicy{} }, WarnFewReceives, []string{"after 1 receive"}},
		"few, FIFO":       {func(s *Spec) { s.FIFO, s.DeadLetterQueue, s.Retry.MaxRetries = true, "orders-dlq.fifo", 2 }, WarnFewReceives + " " + WarnFIFORedrive, []string{"including one after a crash", `dead_letter_via = "send"`}},
		"nothing to lose": {func(s *Spec) { s.Retry.MaxRetries, s.DeadLetterQueue, s.AllowMessageLoss = 2, "", true }, "", nil},
		"long waits":      {func(s *Spec) { s.Retry.Delays, s.Retry.Jitter = topologytest.Durations(t, "10m"), 0 }, WarnInFlight, []string{"up to 1h40m", "120000", "At 20 or more failing messages per second"}},
		"very long waits": {func(s *Spec) { s.Retry.Delays, s.Retry.Jitter = topologytest.Durations(t, "9h"), 0 }, WarnInFlight, []string{"up to 3d18h", "At 0.4 or more failing messages"}},
		"shove": {
			func(s *Spec) { s.Convention = topology.Shove }, WarnShoveRedrive, []string{"maxReceiveCount 11"},
		},
		"shove's count": {func(s *Spec) { s.Convention, s.Retry.MaxRetries = topology.Shove, 9 }, "", nil},
	} {
		s := plain(t)
		tc.change(&s)
		if err := s.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		var ids, texts []string
		examples.Add(s.Warnings()...)
		for _, w := range s.Warnings() {
			ids, texts = append(ids, w.ID()), append(texts, w.String())
			if !slices.Contains(WarningIDs(), w.ID()) {
				t.Errorf("%s: warning %q is not listed", name, w.ID())
			}
			if w.Title == "" || strings.HasSuffix(w.Title, ".") || strings.Contains(w.Title, "orders") ||
				!strings.HasSuffix(w.String(), ".") {
				t.Errorf("%s: %q: %q", name, w.Title, w.String())
			}
		}
		if strings.Join(ids, " ") != tc.ids {
			t.Errorf("%s: warnings %v, want %s", name, ids, tc.ids)
		}
		for _, part := range tc.says {
			if !strings.Contains(strings.Join(texts, "\n"), part) {
				t.Errorf("%s: %q does not say %q", name, texts, part)
			}
		}
	}
}

func TestFIFOAdviceNamesItsConsumerAndItsEffect(t *testing.T) {
	t.Parallel()
	for retries, parts := range map[int][]string{
		4:   {"run redeliver's consumer", "maxReceiveCount to 50", `keep "redrive"`, "block its group for 1d1h"},
		999: {"retry.max_retries = 990", "maxReceiveCount to 1000", "block its group for 4d"},
	} {
		s := fifo(t)
		s.DeadLetterVia = ViaRedrive
		s.VisibilityTimeout = 30 * time.Minute
		s.Retry.MaxRetries = retries

		for _, part := range parts {
			if text := s.explainFIFORedrive(); !strings.Contains(text, part) {
				t.Errorf("%q does not say %q", text, part)
			}
		}
	}
}
