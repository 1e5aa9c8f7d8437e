package sqs_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
)

type (
	topic  = driftsearch.Topic
	change = driftsearch.Change[*broker]
	step   = driftsearch.Step[*broker]
)

// The suffixes of a topic's queues.
const (
	work   = ""
	fifo   = ".fifo"
	dead   = "-dlq"
	parked = "-parked"
	other  = "-other"
)

// filled is the number of messages that each queue starts with.
const filled = 3

type broker struct {
	service  *fake.Service
	client   *sqs.Client
	endpoint string
}

func open(t *testing.T) *broker {
	service := fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	return &broker{service: service, client: service.Client(), endpoint: server.URL}
}

func (b *broker) Config() string {
	return fmt.Sprintf(`provider "redeliver" { sqs = { endpoint = %q, account_id = %q } }`, b.endpoint, fake.Account)
}

func (b *broker) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=" + b.endpoint, "AWS_ENDPOINT_URL_STS=" + b.endpoint, "AWS_REGION=" + fake.Region,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
	}
}

func (b *broker) queuesOf(tp *topic) []string {
	return slices.DeleteFunc(b.service.Queues(), func(name string) bool { return !strings.HasPrefix(name, tp.Name) })
}

func (b *broker) Fill(t *testing.T, tp *topic) {
	for _, name := range b.queuesOf(tp) {
		for i := range filled {
			testkit.Must(t, b.send(t, name, "body", aws.String(fmt.Sprint(i))))
		}
	}
}

func (b *broker) Count(_ *testing.T, tp *topic) int {
	total := 0
	for _, name := range b.queuesOf(tp) {
		total += len(b.service.Messages(name))
	}
	return total
}

func (b *broker) url(name string) *string {
	return aws.String(b.endpoint + "/" + fake.Account + "/" + name)
}

func (b *broker) send(t *testing.T, name, body string, deduplicationID *string) error {
	in := &sqs.SendMessageInput{QueueUrl: b.url(name), MessageBody: &body}
	if strings.HasSuffix(name, fifo) {
		in.MessageGroupId = aws.String("g")
		in.MessageDeduplicationId = deduplicationID
	}

	_, err := b.client.SendMessage(t.Context(), in)
	return err
}

// receive returns the receipt handles of the visible messages.
func (b *broker) receive(t *testing.T, name string) []*string {
	out, err := b.client.ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{
		QueueUrl: b.url(name), MaxNumberOfMessages: 10,
	})
	testkit.Must(t, err)

	var handles []*string
	for _, m := range out.Messages {
		handles = append(handles, m.ReceiptHandle)
	}
	return handles
}

func steps(all ...step) step {
	return func(t *testing.T, b *broker, tp *topic) {
		for _, s := range all {
			s(t, b, tp)
		}
	}
}

// set sets an attribute. NAME in the value stands for the topic's name.
func set(queue, key, value string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		_, err := b.client.SetQueueAttributes(t.Context(), &sqs.SetQueueAttributesInput{
			QueueUrl: b.url(tp.Name + queue), Attributes: map[string]string{key: strings.ReplaceAll(value, "NAME", tp.Name)},
		})
		testkit.Must(t, err)
	}
}

func create(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) { b.service.CreateQueue(t, tp.Name+queue, nil) }
}

func remove(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		_, err := b.client.DeleteQueue(t.Context(), &sqs.DeleteQueueInput{QueueUrl: b.url(tp.Name + queue)})
		testkit.Must(t, err)
	}
}

// configure replaces a line of the topic's resource.
func configure(from, to string) step {
	return func(_ *testing.T, _ *broker, tp *topic) {
		tp.Resources = strings.Replace(tp.Resources, from, to, 1)
	}
}
