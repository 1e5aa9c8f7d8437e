package sqslambda_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

// topic is a topic's queues, and a model of its event source mapping.
type topic struct {
	t        *testing.T
	doc      topology.Manifest
	manifest redeliver.Manifest
	// admin may do everything, and role what the role lambda allows.
	admin, role *sqs.Client
	// reports says that the mapping has the response type ReportBatchItemFailures.
	reports bool
}

type option = func(*sqstopology.Spec)

func fifo(s *sqstopology.Spec)      { s.FIFO = true }
func redriving(s *sqstopology.Spec) { s.DeadLetterVia, s.Park = sqstopology.ViaRedrive, "" }

// newTopic creates a topic that sends its dead letters, parks, and retries after 5 s and 2 min.
func newTopic(t *testing.T, admin *sqs.Client, id sqstopology.Identity, endpoint string, options ...option) *topic {
	t.Helper()
	spec := sqstopology.Spec{
		Identity: id, Endpoint: endpoint, DeadLetterVia: sqstopology.ViaSend, Park: topology.ParkPublish,
		Retry: topology.RetryPolicy{MaxRetries: 2, Delays: []time.Duration{5 * time.Second, 2 * time.Minute}},
	}
	for _, change := range options {
		change(&spec)
	}
	spec.DeadLetterQueue, spec.ParkedQueue = spec.DeadLetterQueueName(), spec.ParkedQueueName()
	p := &topic{t: t, admin: admin, role: admin, doc: must(spec.Manifest())(t)}
	p.manifest = must(redeliver.ParseManifest(p.doc.Encode()))(t)
	create := func(name string, attributes sqstopology.Attributes) {
		maps.DeleteFunc(attributes, func(_, value string) bool { return value == "" })
		must(admin.CreateQueue(t.Context(), &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes}))(t)
	}
	for role, name := range map[topology.Role]string{
		topology.RoleDeadLetter: spec.DeadLetterQueue, topology.RoleParked: spec.ParkedQueue,
	} {
		create(name, must(sqstopology.FailureQueue{Identity: spec.Identity, Role: role, Name: name}.Attributes())(t))
	}
	create(spec.WorkQueueName(), must(spec.Attributes())(t))
	return p
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func (p *topic) policy() string {
	document, _, err := sqstopology.IAMPolicy(p.doc, sqstopology.AccessLambda)
	return must(document, err)(p.t)
}

// publish sends messages. On a FIFO queue, a body's group is the part before "/".
func (p *topic) publish(bodies ...string) {
	for _, body := range bodies {
		in := &sqs.SendMessageInput{QueueUrl: &p.doc.WorkQueue.URL, MessageBody: &body}
		if p.doc.Sequence != nil {
			group, _, _ := strings.Cut(body, "/")
			in.MessageGroupId, in.MessageDeduplicationId = &group, &body
		}
		must(p.admin.SendMessage(p.t.Context(), in))(p.t)
	}
}

func receive(ctx context.Context, client *sqs.Client, url string, wait int32) ([]types.Message, error) {
	out, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: &url, MaxNumberOfMessages: 10, WaitTimeSeconds: wait, MessageAttributeNames: []string{"All"},
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	})
	if err != nil {
		return nil, err
	}
	return out.Messages, nil
}

// payload is the event of a batch. It is written without the library's types, which are under test too.
func (p *topic) payload(batch []types.Message) []byte {
	var records []map[string]any
	for _, m := range batch {
		attributes := map[string]any{}
		for name, a := range m.MessageAttributes {
			value := map[string]any{
				"dataType": a.DataType, "stringListValues": []string{}, "binaryListValues": []string{},
			}
			if a.StringValue != nil {
				value["stringValue"] = a.StringValue
			} else {
				value["binaryValue"] = a.BinaryValue
			}
			attributes[name] = value
		}
		records = append(records, map[string]any{
			"messageId": m.MessageId, "receiptHandle": m.ReceiptHandle, "body": m.Body, "attributes": m.Attributes,
			"messageAttributes": attributes, "eventSource": "aws:sqs", "eventSourceARN": p.doc.WorkQueue.ARN,
		})
	}
	return must(json.Marshal(map[string]any{"Records": records}))(p.t)
}

// succeed deletes what Lambda deletes after an invocation that returned a response.
func (p *topic) succeed(batch []types.Message, response events.SQSEventResponse) {
	for _, m := range batch {
		failure := events.SQSBatchItemFailure{ItemIdentifier: *m.MessageId}
		if !p.reports || !slices.Contains(response.BatchItemFailures, failure) {
			// The function may have deleted it already.
			_, _ = p.role.DeleteMessage(p.t.Context(), &sqs.DeleteMessageInput{
				QueueUrl: &p.doc.WorkQueue.URL, ReceiptHandle: m.ReceiptHandle,
			})
		}
	}
}

// world is a topic on the double, and a function that is called directly.
type world struct {
	*topic
	fake     *fake.Service
	function *sqslambda.Function
	timeout  time.Duration

	mu    sync.Mutex
	calls []call
}

type call struct {
	body    string
	retries int
	at      time.Time
}

// inFake runs a test on the double, on a virtual clock.
func inFake(t *testing.T, play func(*testing.T, *world), options ...option) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{fake: fake.New(), timeout: 20 * time.Second}
		id := sqstopology.Identity{Topic: "orders", Region: fake.Region, Account: fake.Account}
		w.topic = newTopic(t, w.fake.Client(), id, "http://sqs.test", options...)
		play(t, w)
		if w.function != nil && len(w.fake.Denied()) > 0 {
			t.Errorf("the role lacks %q", w.fake.Denied())
		}
	})
}

// open limits the double to the role's policy, and opens a function that records its calls.
func (w *world) open(cfg sqslambda.Config, handler redeliver.HandlerFunc) {
	w.fake.Enforce(w.t, w.policy())
	cfg.Manifest, cfg.Client = w.manifest, w.role
	cfg.Consumer.Logger = slog.New(slog.NewTextHandler(w.t.Output(), nil))
	cfg.Handler = redeliver.HandlerFunc(func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		w.mu.Lock()
		w.calls = append(w.calls, call{string(m.Body), m.RetryCount, time.Now()})
		w.mu.Unlock()
		return handler(ctx, m)
	})
	w.function = must(sqslambda.Open(w.t.Context(), cfg))(w.t)
}

func (w *world) event(batch []types.Message) (event events.SQSEvent) {
	err := json.Unmarshal(w.payload(batch), &event)
	return must(event, err)(w.t)
}

// invoke polls once, for up to 20 s, and invokes the function if there is a batch.
func (w *world) invoke() (response events.SQSEventResponse, err error) {
	batch := must(receive(w.t.Context(), w.role, w.doc.WorkQueue.URL, 20))(w.t)
	if len(batch) == 0 {
		return response, nil
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), w.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	response, err = w.function.Handle(ctx, w.event(batch))
	switch {
	case !time.Now().Before(deadline):
		return response, context.DeadlineExceeded
	case err == nil:
		w.succeed(batch, response)
	}
	return response, err
}

// drain invokes the function until the work queue is empty.
func (w *world) drain() {
	w.t.Helper()
	for range 200 {
		if len(w.work()) == 0 {
			return
		}
		_, _ = w.invoke() // the queues show the result
	}
	w.t.Fatalf("the work queue still has %+v", w.work())
}

func (w *world) work() []fake.Message { return w.fake.Messages(w.doc.WorkQueue.Name) }
func (w *world) dead() []fake.Message { return w.fake.Messages(w.doc.DeadLetter.Name) }

// expect checks the bodies in a queue.
func (w *world) expect(got []fake.Message, want ...string) {
	w.t.Helper()
	var bodies []string
	for _, m := range got {
		bodies = append(bodies, m.Body)
	}
	if slices.Sort(bodies); !slices.Equal(bodies, want) {
		w.t.Fatalf("the queue has %q, want %q", bodies, want)
	}
}

// callsOf returns the calls whose body has a prefix.
func (w *world) callsOf(prefix string) []call {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.calls), func(c call) bool { return !strings.HasPrefix(c.body, prefix) })
}

func (w *world) reason(m fake.Message) string {
	var value types.MessageAttributeValue
	_ = json.Unmarshal(m.Attributes[w.doc.Headers.OfDeadLetter().Error], &value) // a missing reason is ""
	return aws.ToString(value.StringValue)
}
