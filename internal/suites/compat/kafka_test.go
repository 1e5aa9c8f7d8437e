package compat_test

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestKafkaCommitMetadata decodes metadata that 0bee47da encoded, with every field of the format.
func TestKafkaCommitMetadata(t *testing.T) {
	t.Parallel()
	due := time.UnixMilli(1767326648100)
	for metadata, want := range map[string]progress.State{
		"redeliver1:BwAA+g7Plw": {Mark: 7},
		"redeliver1:rALU4ZfQEgEApAHilMXWgwEAAccBkAMPAgO/sgSFjwGH": {
			Mark: 5_000_000_000, Open: true, Unsettled: []progress.Run{
				{From: 300, To: 301, History: progress.History{Retries: 20, Due: due}},
				{From: 301, To: 500},
				{From: 900, To: 902, History: progress.History{Retries: 1, Crashes: 3, Due: due.Add(-time.Hour)}},
			},
		},
	} {
		if got, ok := progress.Decode(want.Offset(), metadata); !ok || !reflect.DeepEqual(got, want) {
			r0bee47da.broken(t, "their commit %q is read as %+v, want %+v", metadata, got, want)
		}
	}
}

func TestStateOnKafka(t *testing.T) {
	t.Parallel()
	eachSince(t, r0bee47da, func(t *testing.T, r release) {
		cluster := kafkatest.New(t, kafkatest.Options{}) // the state has fixed names, and audit reads every topic
		cluster.CreateTopic(t, "events", 1, nil)
		cluster.CreateTopic(t, "dlq.legacy", 1, map[string]string{"retention.ms": "-1"}) // import-config skips it
		env, open := []string{"REDELIVER_KAFKA_BROKERS=" + cluster.Address()}, openKafka(cluster.Config().Brokers)
		r.checkState(t, "kafka", env)
		if r == r959184a0 {
			r.checkWithdrawnLimit(t, cluster, env)
		}
		r.checkExport(t, "kafka", env, []string{"--kafka"}, open)
		r.checkIgnoredDrift(t, "kafka", env)
		for _, name := range []string{"orders", "mails", "returns", "invoices"} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				kafkaTopic{r, cluster, env, open, name, r.manifest("kafka", name)}.checkStored(t)
			})
		}
	})
}

// kafkaTopic is a topic whose Kafka topics have one partition each. Their names and its groups start with its name.
type kafkaTopic struct {
	release
	cluster        *kafkatest.Cluster
	env            []string
	open           opener
	name, manifest string
}

// stored is what Kafka has of a topic.
type stored struct {
	Records []storedRecord `json:"records"`
	Commits []storedCommit `json:"commits"`
}

type storedCommit struct {
	Group    string `json:"group"`
	Topic    string `json:"topic"`
	Offset   int64  `json:"offset"`
	Metadata string `json:"metadata"`
}

type storedRecord struct {
	Topic   string             `json:"topic"`
	Value   []byte             `json:"value"`
	Headers []kgo.RecordHeader `json:"headers"`
}

type deadLetter struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
	Origin string `json:"original_queue"`
}

// checkStored resumes from the bytes that the release left in Kafka: see [kafkaTopic.work].
func (k kafkaTopic) checkStored(t *testing.T) {
	t.Helper()
	if k.updating() {
		k.work(t)
		k.save(t)
	} else {
		k.restore(t, k.fixture("kafka", "stored", k.name+".json"))
	}
	out, err := cli(t, k.env, "dlq", "inspect", k.manifest, "--output", "json").Output()
	testkit.Must(t, err)
	var queue struct {
		Messages []deadLetter `json:"messages"`
	}
	testkit.Must(t, json.Unmarshal(out, &queue))
	if want := (deadLetter{"dead", "rejected: boom", k.name}); !slices.Equal(queue.Messages, []deadLetter{want}) {
		k.broken(t, "their dead-letter queue has only %+v, but it is read as\n%s", want, out)
	}
	handled := k.consumeUntil(t, 0, func(*redeliver.Message) redeliver.Outcome { return redeliver.Ack() })
	msg := handled[0]
	if len(handled) != 1 || msg.ID != "waiting" || msg.RetryCount != 2 || msg.Headers["tenant"] != "eu" {
		k.broken(t, "only their second retry is unsettled, but the consumer handles %+v", handled)
	}
}

// work leaves a second retry waiting before settled records, and a dead letter before a purged one.
func (k kafkaTopic) work(t *testing.T) {
	t.Helper()
	publisher, err := k.open.publisher(t.Context(), load(t, k.manifest))
	testkit.Must(t, err)
	defer publisher.Close()
	for _, id := range []string{"acked", "waiting", "dead", "purged"} {
		msg := redeliver.Outgoing{ID: id, Body: []byte(id), Headers: map[string]any{"tenant": "eu"}}
		testkit.Must(t, publisher.Publish(t.Context(), msg))
	}
	k.consumeUntil(t, 1, func(msg *redeliver.Message) redeliver.Outcome {
		switch msg.ID {
		case "acked":
			return redeliver.Ack()
		case "waiting":
			return redeliver.Retry(errors.New("busy"))
		case "purged":
			time.Sleep(300 * time.Millisecond) // it is the second dead letter, so the cursor has a gap
		}
		return redeliver.Reject(errors.New("boom"))
	})
	purge := cli(t, k.env, "dlq", "purge", k.manifest, "--yes", "--where", `id == "purged"`)
	if out, err := purge.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// consumeUntil returns the handled messages. It stops shortly after the first one with at least this retry count.
func (k kafkaTopic) consumeUntil(
	t *testing.T, retries int, settle func(*redeliver.Message) redeliver.Outcome,
) (handled []redeliver.Message) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	handler := redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		mu.Lock()
		handled = append(handled, *msg)
		mu.Unlock()
		if msg.RetryCount >= retries {
			time.AfterFunc(300*time.Millisecond, cancel)
		}
		return settle(msg)
	})
	consumer, err := k.open.consumer(ctx, load(t, k.manifest), handler)
	testkit.Must(t, err)
	testkit.Must(t, consumer.Run(ctx))
	if len(handled) == 0 {
		t.Fatal("no message was handled")
	}
	return handled
}

func (k kafkaTopic) save(t *testing.T) {
	t.Helper()
	foreign := func(name string) bool { return !strings.HasPrefix(name, k.name) }
	_, admin := k.cluster.Admin(t)
	var s stored
	topics, err := admin.ListTopics(t.Context())
	testkit.Must(t, err)
	for _, topic := range slices.DeleteFunc(topics.Names(), foreign) {
		ends, err := admin.ListEndOffsets(t.Context(), topic)
		testkit.Must(t, err)
		reader, _ := k.cluster.Admin(t, kgo.ConsumeTopics(topic))
		for next := int64(0); next < ends[topic][0].Offset; {
			fetches := reader.PollFetches(t.Context())
			testkit.Must(t, fetches.Err())
			for _, r := range fetches.Records() {
				s.Records, next = append(s.Records, storedRecord{topic, r.Value, r.Headers}), r.Offset+1
			}
		}
	}
	groups, err := admin.ListGroups(t.Context())
	testkit.Must(t, err)
	for _, group := range slices.DeleteFunc(groups.Groups(), foreign) {
		commits, err := admin.FetchOffsets(t.Context(), group)
		testkit.Must(t, err)
		for _, c := range commits.Sorted() {
			s.Commits = append(s.Commits, storedCommit{group, c.Topic, c.At, c.Metadata})
		}
	}
	text, err := json.MarshalIndent(s, "", "  ")
	testkit.Must(t, err)
	k.keep(t, append(text, '\n'), "kafka", "stored", k.name+".json")
}

// restore gives the records new timestamps, because retention would delete old records.
func (k kafkaTopic) restore(t *testing.T, file string) {
	t.Helper()
	var s stored
	testkit.Must(t, json.Unmarshal(read(t, file), &s))
	client, admin := k.cluster.Admin(t)
	for _, r := range s.Records {
		testkit.Must(t, client.ProduceSync(t.Context(), &kgo.Record{
			Topic: r.Topic, Value: r.Value, Headers: r.Headers,
		}).FirstErr())
	}
	for _, c := range s.Commits {
		offset := kadm.Offset{Topic: c.Topic, At: c.Offset, LeaderEpoch: -1, Metadata: c.Metadata}
		testkit.Must(t, admin.CommitAllOffsets(t.Context(), c.Group, kadm.Offsets{c.Topic: {0: offset}}))
	}
}
