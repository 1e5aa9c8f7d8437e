package compat_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// carried has the fields that travel in a header if a broker lacks them.
var carried = redeliver.Outgoing{
	Type: "payment.due", ContentType: "text/plain; charset=utf-8", ContentEncoding: "identity", ReplyTo: "replies",
	CorrelationID: "a&b=ü", Priority: 5, MessageGroup: "eu",
}

// bodies returns the bodies of the exported dead letters.
func bodies(broker string) []string {
	if broker == "sqs" { // it takes only text
		return []string{`{"payment":1}`, "payment"}
	}
	return []string{`{"payment":1}`, "\xff\x00payment"}
}

// checkExport imports and replays the dead letters that the release exported from the topic "payments", and has a
// consumer handle them. The selector flags name the broker.
func (r release) checkExport(t *testing.T, broker string, env, selector []string, open opener) {
	t.Helper()
	if r.updating() {
		r.exportDeadLetters(t, broker, env, open)
	}

	topic := r.manifest(broker, "payments")
	exported := r.fixture(broker, "dead-letters.jsonl")
	if r == latest {
		replayWithEveryCommand(t, broker, env, selector)
	} else {
		mustRun(t, env, "dlq", "import", topic, exported)
		mustRun(t, env, "dlq", "replay", topic, bothMessages)
	}

	replayed := map[string]redeliver.Message{}
	for _, msg := range consume(t, open, topic, len(bodies(broker)), redeliver.Ack()) {
		replayed[string(msg.Body)] = msg
	}
	for i, body := range bodies(broker) {
		msg, id := replayed[body], fmt.Sprint("m-", i)
		if msg.ID != id && msg.Headers["x-message-id"] != id || msg.Headers["tenant"] != "eu" || msg.RetryCount != 0 {
			r.broken(t, "their dead letter %q is replayed as %+v", body, msg)
		}
		fields := redeliver.Outgoing{
			Type: msg.Type, ContentType: msg.ContentType, ContentEncoding: msg.ContentEncoding, ReplyTo: msg.ReplyTo,
			CorrelationID: msg.CorrelationID, Priority: msg.Priority, MessageGroup: msg.MessageGroup,
		}
		if broker == "sqs" { // SQS has that field itself, but this emulator keeps it only on FIFO queues
			fields.MessageGroup = carried.MessageGroup
		}
		if r.since(r19185e46) && !reflect.DeepEqual(fields, carried) {
			r.broken(t, "their dead letter %q is replayed with the fields %+v", body, fields)
		}
	}
}

// bothMessages ends a scan early. Without a limit, each scan of an SQS queue waits for more messages.
const bothMessages = "--limit=2"

// replayWithEveryCommand imports and replays the latest export, and compares the output of every command on it.
func replayWithEveryCommand(t *testing.T, broker string, env, selector []string) {
	t.Helper()
	topic := latest.manifest(broker, "payments")
	other := latest.manifest(broker, "billing")
	exported := latest.fixture(broker, "dead-letters.jsonl")
	waitForStatus(t, env, other)

	checkOutput(t, broker+".txt", env, [][]string{
		{"verify", other},
		{"status", other},
		append([]string{"audit"}, selector...),
		append([]string{"import-config"}, selector...),
		{"dlq", "import", topic, exported},
		{"dlq", "list", topic},
		{"dlq", "inspect", topic, bothMessages},
		{"dlq", "summary", topic, bothMessages},
		{"dlq", "export", topic, filepath.Join(t.TempDir(), broker+".jsonl"), bothMessages},
		{"dlq", "replay", topic, "--dry-run", bothMessages},
		{"dlq", "summary", "--all-topics", topic},
		{"dlq", "replay", "--all-topics", topic, "--dry-run", bothMessages},
		{"dlq", "replay", topic, bothMessages},
		{"parked", "import", topic, exported},
		{"parked", "purge", topic, "--yes"},
	})
}

// exportDeadLetters writes the release's file of messages that a consumer rejected.
func (r release) exportDeadLetters(t *testing.T, broker string, env []string, open opener) {
	t.Helper()
	topic := r.manifest(broker, "payments")
	publisher, err := open.publisher(t.Context(), load(t, topic))
	if err != nil {
		t.Fatal(err)
	}
	defer publisher.Close()
	for i, body := range bodies(broker) {
		msg := carried
		msg.ID, msg.Body, msg.Headers = fmt.Sprint("m-", i), []byte(body), map[string]any{"tenant": "eu"}
		if err := publisher.Publish(t.Context(), msg); err != nil {
			t.Fatal(err)
		}
	}
	consume(t, open, topic, len(bodies(broker)), redeliver.Reject(errors.New("boom")))
	out, err := cli(t, env, "dlq", "export", topic, "-").Output()
	if err == nil {
		err = cli(t, env, "dlq", "purge", topic, "--yes").Run()
	}
	if err != nil {
		t.Fatal(err)
	}
	r.keep(t, out, broker, "dead-letters.jsonl")
}

// checkWaitingRetry has a consumer resume a second retry that the release left waiting. On NATS the server
// keeps a waiting retry, in no format of ours.
func (r release) checkWaitingRetry(t *testing.T, server *redistest.Server) {
	t.Helper()
	const horizon = 30 * 24 * time.Hour
	client := server.Client()
	defer client.Close()
	due := time.Now().Add(500 * time.Millisecond).Truncate(time.Millisecond)
	bucket := fmt.Sprint("redeliver-waiting-", due.UnixMilli())
	for _, command := range [][]any{
		{"XADD", "mails", "1-1", "payload", "mail"},
		{"XREADGROUP", "GROUP", "shove", bucket, "STREAMS", "mails", ">"},
		{"XCLAIM", "mails", "shove", bucket, 0, "1-1", "TIME", due.Add(-horizon).UnixMilli(), "RETRYCOUNT", 2, "JUSTID"},
	} {
		if err := client.Do(t.Context(), command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	msg := consume(t, openRedis(server.URL()), r.manifest("redis", "mails"), 1, redeliver.Ack())[0]
	if early := time.Until(due); msg.RetryCount != 2 || early > 0 {
		r.broken(t, "their second retry is handled as retry %d, %v before it is due", msg.RetryCount, early)
	}
}

// consume settles n messages with one outcome, and returns them.
func consume(t *testing.T, open opener, manifest string, n int, outcome redeliver.Outcome) []redeliver.Message {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	handled := make(chan redeliver.Message, n)
	handler := redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		if handled <- *msg; len(handled) == n {
			cancel()
		}
		return outcome
	})
	consumer, err := open.consumer(ctx, load(t, manifest), handler)
	if err == nil {
		err = consumer.Run(ctx)
	}
	if err != nil || len(handled) != n {
		t.Fatalf("%d of %d messages were handled: %v", len(handled), n, err)
	}
	messages := make([]redeliver.Message, n)
	for i := range messages {
		messages[i] = <-handled
	}
	return messages
}

func load(t *testing.T, path string) redeliver.Manifest {
	t.Helper()
	manifest, err := redeliver.LoadManifest(path)
	if err != nil {
		t.Fatal(err)
	}
	return manifest
}

type runner interface{ Run(context.Context) error }

// opener opens the library's clients on one broker.
type opener struct {
	consumer  func(context.Context, redeliver.Manifest, redeliver.Handler) (runner, error)
	publisher func(context.Context, redeliver.Manifest) (redeliver.Publisher, error)
}

// newOpener takes the functions of a broker's package, and one that returns its Config.
func newOpener[Config any, Consumer runner](
	open func(context.Context, Config) (Consumer, error),
	openPublisher func(context.Context, Config) (redeliver.Publisher, error),
	config func(redeliver.Manifest, redeliver.Handler) Config,
) opener {
	return opener{
		func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (runner, error) {
			return open(ctx, config(m, h))
		},
		func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return openPublisher(ctx, config(m, nil))
		},
	}
}

func openRabbitMQ(url string) opener {
	config := func(m redeliver.Manifest, h redeliver.Handler) rabbitmq.Config {
		return rabbitmq.Config{URL: url, Manifest: m, Handler: h}
	}
	return newOpener(rabbitmq.Open, rabbitmq.OpenPublisher, config)
}

func openNATS(url string) opener {
	return newOpener(nats.Open, nats.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) nats.Config {
		return nats.Config{URL: url, Manifest: m, Handler: h}
	})
}

func openRedis(url string) opener {
	return newOpener(redis.Open, redis.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) redis.Config {
		return redis.Config{URL: url, Manifest: m, Handler: h}
	})
}

func openKafka(brokers []string) opener {
	return newOpener(kafka.Open, kafka.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) kafka.Config {
		return kafka.Config{Brokers: brokers, Manifest: m, Handler: h}
	})
}

func openSQS() opener {
	account := aws.Config{Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")}
	return newOpener(sqs.Open, sqs.OpenPublisher, func(m redeliver.Manifest, h redeliver.Handler) sqs.Config {
		return sqs.Config{AWS: &account, Endpoint: "http://" + sqsAddress, Manifest: m, Handler: h}
	})
}
