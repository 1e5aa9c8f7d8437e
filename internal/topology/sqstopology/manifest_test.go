package sqstopology

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The fingerprint of one plain topic on SQS, spelled out: if this changes, so does that of every manifest that applications hold.
const plainSQSFingerprint = "sha256:3b6c3b6f"

func TestSQSManifest(t *testing.T) {
	t.Parallel()
	m := manifestOf(t, plain(t))
	if !strings.HasPrefix(m.Fingerprint, plainSQSFingerprint) {
		t.Errorf("fingerprint %s, want %s...", m.Fingerprint, plainSQSFingerprint)
	}
	if text := m.Encode(); bytes.Contains(text, []byte("vhost")) || bytes.Contains(text, []byte("arguments")) {
		t.Errorf("what RabbitMQ has is in the manifest:\n%s", text)
	}
	if MaxReceiveCount(m) != 11 || m.Retry.ConsumerTimeout.String() != "12h" || m.Final != topology.FinalBroker || m.Park != topology.ParkReject || m.Sequence != nil {
		t.Errorf("manifest %+v", m)
	}
	if got := m.WorkQueues(); len(got) != 1 || got[0].Name != "orders" {
		t.Errorf("work queues %v", got)
	}
	for name, tc := range map[string]struct {
		change func(*Spec)
		same   bool
		says   func(topology.Manifest) bool
	}{
		"send": {func(s *Spec) { s.DeadLetterVia = ViaSend }, false, func(m topology.Manifest) bool {
			return m.Final == topology.FinalPublish && m.Park == topology.ParkReject && MaxReceiveCount(m) == 50
		}},
		"send, park": {func(s *Spec) { s.DeadLetterVia, s.ParkedQueue = ViaSend, "bad" }, false, func(m topology.Manifest) bool { return m.Park == topology.ParkPublish && m.Parked.RoutingKey == "bad" }},
		"park": {func(s *Spec) { s.ParkedQueue, s.Park = "bad", topology.ParkPublish }, false, func(m topology.Manifest) bool {
			return m.Park == topology.ParkPublish && m.Final == topology.FinalBroker
		}},
		"loss": {func(s *Spec) { s.DeadLetterQueue, s.AllowMessageLoss = "", true }, false, func(m topology.Manifest) bool {
			return m.DeadLetter == nil && m.Final == topology.FinalBroker && MaxReceiveCount(m) == 0
		}},
		"fifo": {func(s *Spec) { s.FIFO, s.DeadLetterQueue = true, "orders-dlq.fifo" }, false, func(m topology.Manifest) bool {
			return m.Sequence != nil && m.WorkQueue.Type == FIFO && m.WorkQueue.Name == "orders.fifo" && m.Topic == "orders"
		}},
		"policy":  {func(s *Spec) { s.Policy = statement(anyone) }, true, func(m topology.Manifest) bool { return m.WorkQueue.Attributes[AttrPolicy] == "" }},
		"tags":    {func(s *Spec) { s.Tags = map[string]string{"a": "b"} }, true, nil},
		"jitter":  {func(s *Spec) { s.Retry.Jitter, s.Retry.GiveUpAfter = 0.5, topology.Day }, true, func(m topology.Manifest) bool { return m.Retry.GiveUpAfter == topology.Duration(topology.Day) }},
		"retries": {func(s *Spec) { s.Retry.MaxRetries = 11 }, false, func(m topology.Manifest) bool { return MaxReceiveCount(m) == 12 }},
		"visibility": {func(s *Spec) { s.VisibilityTimeout = time.Minute }, false, func(m topology.Manifest) bool {
			return Attributes(m.WorkQueue.Attributes).VisibilityTimeout() == time.Minute
		}},
		"account":  {func(s *Spec) { s.Account = "000000000000" }, false, func(m topology.Manifest) bool { return strings.Contains(m.DeadLetter.URL, "/000000000000/orders-dlq") }},
		"endpoint": {func(s *Spec) { s.Endpoint = "http://localhost:1" }, false, func(m topology.Manifest) bool { return m.WorkQueue.URL == "http://localhost:1/123456789012/orders" }},
	} {
		s := plain(t)
		tc.change(&s)
		changed := manifestOf(t, s)
		if (changed.Fingerprint == m.Fingerprint) != tc.same {
			t.Errorf("%s: fingerprint %s, plain %s", name, changed.Fingerprint, m.Fingerprint)
		}
		if tc.says != nil && !tc.says(changed) {
			t.Errorf("%s: manifest\n%s", name, changed.Encode())
		}
	}
}

// Texts that no topic resource on SQS would have written.
func TestDecodeSQSManifestRefuses(t *testing.T) {
	t.Parallel()
	good := string(manifestOf(t, sending(t)).Encode())
	for name, tc := range map[string]struct {
		old, by    string
		essentials []string
	}{
		"unknown":      {`"topic"`, `"shop": 1, "topic"`, []string{`field "shop" is unknown`}},
		"vhost":        {`"topic"`, `"vhost": "/", "topic"`, []string{"fingerprint"}},
		"empty vhost":  {`"topic"`, `"vhost": "", "topic"`, []string{`field "vhost" is unknown`}},
		"arguments":    {`"type": "standard"`, `"arguments": {}, "type": "standard"`, []string{"fingerprint does not match"}},
		"region":       {"eu-central-1:123456789012:orders\"", "eu-central-2:123456789012:orders\"", []string{"fingerprint does not match"}},
		"a number":     {`"VisibilityTimeout": "30"`, `"VisibilityTimeout": 30`, []string{"work_queue.attributes", "number"}},
		"other broker": {`"broker": "sqs"`, `"broker": "kafka"`, []string{`"kafka"`, `use one of "sqs"`}},
		"no strategy":  {`"strategy": "in_place"`, `"strategy": "republish"`, []string{`"republish"`, `"in_place"`}},
		"retries":      {`"max_retries": 10`, `"max_retries": 50`, []string{"after 50 receives", "too few for 50 retries"}},
		"timeout":      {`"consumer_timeout": "12h"`, `"consumer_timeout": "30m"`, []string{"consumer_timeout 30m", "12h"}},
		"milliseconds": {`"5s"`, `"500ms"`, []string{"delay 500ms", "use 1s"}},
		"long":         {`"2m"`, `"13h"`, []string{"delay 13h", "11h59m"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text := strings.Replace(good, tc.old, tc.by, 1)
			if text == good {
				t.Fatalf("the manifest has no %q:\n%s", tc.old, good)
			}
			_, err := own.Decode([]byte(text))
			topologytest.ExpectError(t, err, append(tc.essentials, "manifest")...)
		})
	}
}

// Manifests whose fingerprint is right and whose content no spec has.
func TestDecodeSQSManifestRefusesImpossible(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change     func(*topology.Manifest)
		essentials []string
	}{
		"vhost":         {func(m *topology.Manifest) { m.VHost = "/" }, []string{"no vhost"}},
		"hold queues":   {func(m *topology.Manifest) { m.HoldQueues = []topology.ManifestHoldQueue{{}} }, []string{"hold queues"}},
		"bindings":      {func(m *topology.Manifest) { m.Bindings = []topology.ManifestBinding{{}} }, []string{"bindings"}},
		"exchange":      {func(m *topology.Manifest) { m.RetryExchange = "e" }, []string{"exchanges"}},
		"type":          {func(m *topology.Manifest) { m.WorkQueue.Type = rmqtopology.Quorum }, []string{`"quorum"`, `"standard" or "fifo"`}},
		"mixed":         {func(m *topology.Manifest) { m.Parked.Type = FIFO }, []string{`"orders-parked"`, `"fifo"`}},
		"no order":      {func(m *topology.Manifest) { m.WorkQueue.Type = FIFO }, []string{`"fifo"`, "must be sequenced"}},
		"order":         {func(m *topology.Manifest) { m.Sequence = &topology.ManifestSequence{} }, []string{`"standard"`, "must be sequenced"}},
		"shards":        {func(m *topology.Manifest) { m.Sequence = &topology.ManifestSequence{Exchange: "e"} }, []string{"no shards"}},
		"no name":       {func(m *topology.Manifest) { m.WorkQueue.Name = "" }, []string{`its arn names queue "orders"`}},
		"no arn":        {func(m *topology.Manifest) { m.DeadLetter.ARN = "" }, []string{`"orders-dlq": arn`}},
		"another's arn": {func(m *topology.Manifest) { m.DeadLetter.ARN = m.WorkQueue.ARN }, []string{`its arn names queue "orders"`}},
		"no url":        {func(m *topology.Manifest) { m.WorkQueue.URL = "" }, []string{`"orders": it has no url`}},
		"arguments":     {func(m *topology.Manifest) { m.WorkQueue.Arguments = topology.Arguments{"a": "b"} }, []string{"no arguments"}},
		"route":         {func(m *topology.Manifest) { m.Parked.Exchange = "e" }, []string{`"orders-parked"`, "do not route to a queue"}},
		"key":           {func(m *topology.Manifest) { m.Parked.RoutingKey = "" }, []string{`"orders-parked"`, "do not route to a queue"}},
		"visibility":    {func(m *topology.Manifest) { m.WorkQueue.Attributes[AttrVisibilityTimeout] = "soon" }, []string{"VisibilityTimeout", `"soon"`}},
		"no redrive":    {func(m *topology.Manifest) { delete(m.WorkQueue.Attributes, AttrRedrivePolicy) }, []string{"redrive policy does not target"}},
		"redrive":       {func(m *topology.Manifest) { m.WorkQueue.Attributes[AttrRedrivePolicy] = "{}" }, []string{"redrive policy does not target"}},
		"to nobody":     {func(m *topology.Manifest) { m.DeadLetter, m.Final = nil, topology.FinalBroker }, []string{"a redrive policy and no dead-letter queue"}},
		"no dead end":   {func(m *topology.Manifest) { m.DeadLetter = nil; delete(m.WorkQueue.Attributes, AttrRedrivePolicy) }, []string{`final = "publish" needs a dead-letter queue`}},
		"park":          {func(m *topology.Manifest) { m.Parked = nil }, []string{`park = "publish" needs a parked queue`}},
		"no topic":      {func(m *topology.Manifest) { m.Topic = "" }, []string{`topic ""`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := manifestOf(t, sending(t))
			m.WorkQueue.Attributes = maps.Clone(m.WorkQueue.Attributes)
			tc.change(&m)
			m.Fingerprint = m.Digest()
			_, err := own.Decode(m.Encode())
			topologytest.ExpectError(t, err, tc.essentials...)
		})
	}
}

func TestOnSQS(t *testing.T) {
	t.Parallel()
	got, err := WholeSeconds(topologytest.Durations(t, "500ms 1s 1500ms 11h59m"))
	if err != nil || fmt.Sprint(got) != "[1s 1s 2s 11h59m0s]" {
		t.Errorf("%v, %v", got, err)
	}
	_, err = WholeSeconds(topologytest.Durations(t, "1s 12h"))
	topologytest.ExpectError(t, err, "delay 12h", "11h59m")
}
