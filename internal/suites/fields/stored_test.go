package fields

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestStoredMessages compares what a publish, a retry and a dead letter put on each broker with golden files. Other
// clients and earlier releases read those messages, and a broker may route or rank by any field. Run it with -update
// only if you have decided to change them.
func TestStoredMessages(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	for _, b := range brokers {
		for _, name := range []string{"default", "republish", "send"} {
			v, ok := b.variants[name]
			if !ok && name != "default" {
				continue
			}
			name = strings.ToLower(strings.TrimPrefix(b.title, "Amazon ")) + "-" + name
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				var got string
				for failures, stage := range []string{"publish", "retry", "dead letter"} {
					got += "# " + stage + "\n" + b.open(t, v).storedAfter(t, failures)
				}
				o := b.open(t, v)
				o.base.Type, o.base.ContentType, o.base.ContentEncoding = "order.paid", "text/plain", "identity"
				o.base.CorrelationID, o.base.ReplyTo, o.base.Priority, o.base.MessageGroup = "a&b", "replies", 5, "eu"
				got += "# publish with fields\n" + o.storedAfter(t, 0)

				file := filepath.Join("testdata", name+".golden")
				if *update {
					testkit.Must(t, os.WriteFile(file, []byte(got), 0o600))
				}
				if want, err := os.ReadFile(file); string(want) != got {
					t.Errorf("the broker has\n%s\nbut %s (%v) has\n%s", got, file, err, want)
				}
			})
		}
	}
}

// These values differ between runs.
var (
	randomID = regexp.MustCompile(`\b[A-Z2-7]{26}\b|\b[0-9a-f-]{32,36}\b`)
	dateTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)
	unixTime = regexp.MustCompile(`\d{10,}`)
)

// storedAfter publishes a message, fails it up to two times, and describes it as the broker then has it.
func (o *topic) storedAfter(t *testing.T, failures int) string {
	t.Helper()
	out, doc := o.base, topology.ManifestOf(o.manifest)
	out.Body = []byte("order")
	testkit.Must(t, o.publisher.Publish(t.Context(), out))
	queue := doc.WorkQueue.Name
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	consume := func(handle func() redeliver.Outcome) {
		consumer, err := o.consume(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return handle()
		}))
		testkit.Must(t, err)
		running.Go(func() { _ = consumer.Run(ctx) })
	}
	switch failures {
	case 1:
		retry := redeliver.RetryAfter(time.Minute, errFailed) // it outlasts the shutdown
		if doc.Retry.Strategy == topology.Republish {
			retry = redeliver.Retry(errFailed)
			if doc.Broker == "kafka" { // RabbitMQ returns the message to the work queue
				queue = doc.HoldQueues[0].Name
			}
		}
		consume(func() redeliver.Outcome { stop(); return retry })
		running.Wait()
	case 2:
		queue = doc.DeadLetter.Name
		consume(func() redeliver.Outcome { return redeliver.Retry(errFailed) })
	}
	var lines []string
	testkit.WaitFor(t, func() (bool, string) {
		lines = o.stored(queue)
		return lines != nil, "queue " + queue + " is empty"
	})
	slices.Sort(lines)
	text := strings.ReplaceAll(strings.Join(lines, "\n")+"\n", doc.Topic, "orders")
	text = dateTime.ReplaceAllString(randomID.ReplaceAllString(text, "ID"), "TIME")
	return unixTime.ReplaceAllStringFunc(text, func(digits string) string { return strings.Repeat("N", len(digits)) })
}

// ofRabbitMQ matches the headers that the broker adds. They differ between its versions.
var ofRabbitMQ = regexp.MustCompile(`^x-(death$|(first|last)-death-|(delivery|acquired)-count$)`)

func storedOnRabbitMQ(t *testing.T, b *rmqtest.Broker, vhost, queue string) (lines []string) {
	t.Helper()
	for _, properties := range rmqtest.Properties(t, b, vhost, queue) {
		headers, _ := properties["headers"].(map[string]any)
		delete(properties, "headers")
		maps.DeleteFunc(headers, func(name string, _ any) bool { return ofRabbitMQ.MatchString(name) })
		for kind, values := range map[string]map[string]any{"property": properties, "header": headers} {
			for name, value := range values {
				text, err := json.Marshal(value)
				testkit.Must(t, err)
				lines = append(lines, fmt.Sprintf("%s %s: %s", kind, name, text))
			}
		}
	}
	return lines
}

func storedOnSQS(service *fake.Service, queue string) (lines []string) {
	for _, m := range service.Messages(queue) {
		lines = append(lines, "body: "+m.Body, fmt.Sprintf("group: %q", m.Group))
		for name, value := range m.Attributes {
			lines = append(lines, fmt.Sprintf("attribute %s: %s", name, value))
		}
	}
	return lines
}

func storedOnNATS(t *testing.T, server *natstest.Server, queue string) []string {
	t.Helper()
	conn, js := server.Connect(t)
	defer conn.Close()
	stream, err := js.Stream(t.Context(), queue)
	testkit.Must(t, err)
	if stream.CachedInfo().State.Msgs == 0 {
		return nil
	}
	m, err := stream.GetMsg(t.Context(), stream.CachedInfo().State.LastSeq)
	testkit.Must(t, err)
	lines := []string{"body: " + string(m.Data), "subject: " + m.Subject}
	for name, values := range m.Header {
		lines = append(lines, fmt.Sprintf("header %s: %q", name, values))
	}
	return lines
}

func storedOnRedis(t *testing.T, server *redistest.Server, queue string) (lines []string) {
	t.Helper()
	client := server.Client()
	defer client.Close()
	entries, err := client.XRange(t.Context(), queue, "-", "+").Result()
	testkit.Must(t, err)
	for _, entry := range entries {
		for name, value := range entry.Values {
			lines = append(lines, fmt.Sprintf("field %s: %q", name, value))
		}
	}
	return lines
}

func storedOnKafka(t *testing.T, cluster *kafkatest.Cluster, queue string) (lines []string) {
	t.Helper()
	client, _ := cluster.Admin(t, kgo.ConsumeTopics(queue))
	ctx, cancel := context.WithTimeout(t.Context(), 10*delay)
	defer cancel()
	for r := range client.PollFetches(ctx).RecordsAll() {
		lines = append(lines, "body: "+string(r.Value), fmt.Sprintf("key: %#v", r.Key))
		for _, h := range r.Headers {
			lines = append(lines, fmt.Sprintf("header %s: %q", h.Key, h.Value))
		}
	}
	return lines
}
