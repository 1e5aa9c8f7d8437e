package commandsearch

import (
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

type sqsWorld struct {
	directory
	t       *testing.T
	service *fake.Service
	url     string
	m       topology.Manifest
	// sparse makes two of three receives empty.
	sparse   atomic.Bool
	receives atomic.Int64
}

func newSQS(t *testing.T, s scenario) world {
	t.Helper()
	w := &sqsWorld{t: t, service: fake.New()}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	w.url = server.URL
	w.service.CreateQueue(t, w.queue(deadLetters), nil)

	via := sqstopology.ViaSend
	if s.Variant == 1 {
		via = ""
	}
	for _, topic := range []string{review, mails, orders} {
		w.provision(topic, w.queue(deadLetters), via)
	}
	return w
}

func (w *sqsWorld) provision(topic, deadLetterQueue string, via sqstopology.DeadLetterVia) {
	spec := sqstopology.Spec{
		Identity: sqstopology.Identity{Topic: topic, Region: fake.Region, Account: fake.Account}, Endpoint: w.url,
		DeadLetterQueue: deadLetterQueue, DeadLetterVia: via,
		Retry: topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	}
	attributes, err := spec.Attributes()
	testkit.Must(w.t, err)
	w.service.CreateQueue(w.t, topic, attributes.NonEmpty())

	w.m, err = spec.Manifest()
	testkit.Must(w.t, err)
	w.directory = append(w.directory, w.m)
}

func (w *sqsWorld) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	if w.sparse.Load() && strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".ReceiveMessage") && w.receives.Add(1)%3 != 1 {
		out.Header().Set("Content-Type", "application/x-amz-json-1.0")
		_, _ = out.Write([]byte("{}")) // the client reports a failure
		return
	}
	w.service.ServeHTTP(out, r)
}

func (w *sqsWorld) manifest() topology.Manifest { return w.m }
func (w *sqsWorld) byName() []string            { return nil } // the double lists no queues

func (w *sqsWorld) queue(topic string) string {
	if topic == deadLetters {
		return "orders-dlq"
	}
	return topic
}

func (w *sqsWorld) env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=" + fake.Region,
		"AWS_ENDPOINT_URL=" + w.url, "AWS_ENDPOINT_URL_SQS=" + w.url, "AWS_ENDPOINT_URL_STS=" + w.url,
	}
}

// client goes through ServeHTTP.
func (w *sqsWorld) client() *sqs.Client {
	return sqs.New(sqs.Options{Region: fake.Region, BaseEndpoint: &w.url})
}

func (w *sqsWorld) store(letters []letter) {
	client := w.service.Client()
	for _, l := range letters {
		attributes := map[string]types.MessageAttributeValue{
			topology.HeaderFailedIn: {DataType: new("String"), StringValue: &l.topic},
		}
		if l.ID != "" { // SQS refuses an empty attribute
			attributes[topology.HeaderMessageID] = types.MessageAttributeValue{DataType: new("String"), StringValue: &l.ID}
		}
		_, err := client.SendMessage(w.t.Context(), &sqs.SendMessageInput{
			QueueUrl: &w.m.DeadLetter.URL, MessageBody: new(l.body()), MessageAttributes: attributes,
		})
		testkit.Must(w.t, err)
	}
}

func (w *sqsWorld) depth(topic string) int { return len(w.bodies(topic)) }

func (w *sqsWorld) bodies(topic string) (bodies []string) {
	for _, m := range w.service.Messages(w.queue(topic)) {
		bodies = append(bodies, m.Body)
	}
	return bodies
}

func (w *sqsWorld) cause(f fault) func() {
	switch f {
	case emptyReceives:
		w.sparse.Store(true)
		return func() { w.sparse.Store(false) }
	case deniedWrite:
		for _, action := range []string{"SendMessage", "SendMessageBatch"} {
			w.service.Fail(action, math.MaxInt32, fake.AccessDenied("sqs:SendMessage", w.m.WorkQueue.ARN))
		}
		return w.service.ClearFailures
	default:
		return nil
	}
}
