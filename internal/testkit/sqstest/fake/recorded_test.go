package fake

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// exchange is a request to the scene's queue, and a part of its answer "STATUS CODE BODY".
type exchange struct{ action, fields, want string }

func (s *scene) check(exchanges ...exchange) {
	s.t.Helper()
	for _, e := range exchanges {
		body := strings.TrimSuffix(fmt.Sprintf(`{"QueueUrl":%q,%s`, s.queue, e.fields), ",") + "}"
		r, w := httptest.NewRequestWithContext(s.t.Context(), http.MethodPost, endpoint, strings.NewReader(body)),
			httptest.NewRecorder()
		r.Header.Set("X-Amz-Target", "AmazonSQS."+e.action)
		s.service.ServeHTTP(w, r)
		if got := fmt.Sprintln(w.Code, w.Header().Get("X-Amzn-Query-Error"), w.Body); !strings.Contains(got, e.want) {
			s.t.Errorf("%s %.100s: %s, want %s", e.action, e.fields, got, e.want)
		}
	}
}

const (
	accepted = "200  {"
	badValue = "400 InvalidParameterValue"
	badName  = "400 InvalidAttributeName"
)

func bodyOf(size int) string { return `"MessageBody":"` + strings.Repeat("x", size) + `"` }

func TestRecordedMessages(t *testing.T) {
	in(t, nil, func(_ *testing.T, s *scene) {
		const header = `,"MessageAttributes":{"h":{"DataType":"String","StringValue":%q}}`
		pair := func(size int) string {
			return `"Entries":[{"Id":"a",` + bodyOf(size) + `},{"Id":"b",` + bodyOf(1) + `}]`
		}
		s.check([]exchange{
			{"SendMessage", bodyOf(0), "400 MissingParameter"},
			{"SendMessage", bodyOf(maxBytes-8) + fmt.Sprintf(header, "v"), accepted},
			{"SendMessage", bodyOf(maxBytes-7) + fmt.Sprintf(header, "v"), badValue},
			{"SendMessage", bodyOf(1) + fmt.Sprintf(header, ""), badValue},
			{"SendMessage", bodyOf(1) + `,"MessageGroupId":"a/b"`, accepted},
			{"SendMessage", bodyOf(1) + `,"MessageGroupId":"a b"`, badValue},
			{"SendMessage", bodyOf(1) + `,"MessageGroupId":""`, badValue},
			{"SendMessageBatch", pair(maxBytes), "BatchRequestTooLong"},
			{"SetQueueAttributes", `"Attributes":{"MaximumMessageSize":"2000"}`, accepted},
			{"SendMessageBatch", pair(2000), `"Successful":[{"Id":"a"`},
			{"SendMessageBatch", pair(2001), `"Failed":[{"Id":"a","Code":"InvalidParameterValue"`},
			{"DeleteMessageBatch", `"Entries":[{"Id":"a:b"}]`, "InvalidBatchEntryId"},
			{"ReceiveMessage", `"WaitTimeSeconds":21`, badValue},
			{"PurgeQueue", "", accepted},
			{"PurgeQueue", "", "403 AWS.SimpleQueueService.PurgeQueueInProgress"},
		}...)
	})
}

func TestRecordedQueues(t *testing.T) {
	in(t, nil, func(_ *testing.T, s *scene) {
		const encryption = `"AttributeNames":["KmsMasterKeyId","SqsManagedSseEnabled"]`
		s.check([]exchange{
			{"CreateQueue", `"QueueName":"orders","Attributes":{"DelaySeconds":"0"}`, accepted},
			{"CreateQueue", `"QueueName":"orders","Attributes":{"DelaySeconds":"1"}`, "QueueAlreadyExists"},
			{"CreateQueue", `"QueueName":"x","Attributes":{"FifoQueue":"false"}`, badName},
			{"CreateQueue", `"QueueName":"x.fifo"`, badValue},
			{"CreateQueue", `"QueueName":"x"`, accepted},
			{"ListQueues", `"MaxResults":1`, `/orders"],"NextToken"`},
			{"GetQueueAttributes", encryption, `{"SqsManagedSseEnabled":"true"}`},
			{"SetQueueAttributes", `"Attributes":{"KmsMasterKeyId":"k","SqsManagedSseEnabled":"true"}`, badName},
			{"SetQueueAttributes", `"Attributes":{"KmsMasterKeyId":"k"}`, accepted},
			{"SetQueueAttributes", `"Attributes":{"KmsMasterKeyId":""}`, accepted},
			{"GetQueueAttributes", encryption, `{"SqsManagedSseEnabled":"false"}`},
			{"TagQueue", `"Tags":{"a":"1","b":""}`, accepted},
			{"UntagQueue", `"TagKeys":["a"]`, accepted},
			{"ListQueueTags", "", `{"b":""}`},
			{"StartMessageMoveTask", `"SourceArn":"none"`, "404 ResourceNotFoundException"},
			{"CancelMessageMoveTask", `"TaskHandle":"none"`, badValue},
			{"DeleteQueue", "", accepted},
			{"CreateQueue", `"QueueName":"orders"`, "QueueDeletedRecently"},
		}...)
	})
}

func TestRecordedFIFOSends(t *testing.T) {
	in(t, map[string]string{"FifoQueue": "true", "DeduplicationScope": "messageGroup"}, func(_ *testing.T, s *scene) {
		message := bodyOf(1) + `,"MessageDeduplicationId":"d"`
		s.check([]exchange{
			{"SendMessage", message, "400 MissingParameter"},
			{"SendMessageBatch", `"Entries":[{"Id":"a",` + message + `}]`, badValue},
			{"SendMessage", message + `,"MessageGroupId":"a","DelaySeconds":1`, badValue},
			{"SendMessage", message + `,"MessageGroupId":"a","DelaySeconds":0`, accepted},
			{"SendMessage", message + `,"MessageGroupId":"a"`, accepted},
			{"SendMessage", message + `,"MessageGroupId":"b"`, accepted},
			{"SetQueueAttributes", `"Attributes":{"FifoQueue":"false"}`, "InvalidAttributeValue"},
		}...)
		s.want("one of each group", bodies(s.receive(s.queue)), "x x")
	})
}

func TestRecordedFIFOReceives(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		released, deleted []int
		want              string
	}{
		"in flight":       {want: "b1 b2 c1"},
		"first released":  {released: []int{0}, want: "b1 b2 c1 a1"},
		"second released": {released: []int{1}, want: "b1 b2 c1"},
		"both released":   {released: []int{0, 1}, want: "b1 b2 c1 a1 a2 a3"},
		"first deleted":   {deleted: []int{0}, want: "b1 b2 c1"},
		"both deleted":    {deleted: []int{0, 1}, want: "b1 b2 a3 c1"},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, map[string]string{"FifoQueue": "true"}, func(_ *testing.T, s *scene) {
				s.send(s.queue, "a1", "b1", "a2", "a3", "c1", "b2")
				got := s.receive(s.queue, func(in *sqs.ReceiveMessageInput) { in.MaxNumberOfMessages = 2 })
				s.want("first receive", bodies(got), "a1 a2")
				for _, i := range c.released {
					s.want("release", code(s.hide(got[i], 0)), "<nil>")
				}
				for _, i := range c.deleted {
					s.want("delete", code(s.delete(got[i])), "<nil>")
				}
				s.want("second receive", bodies(s.receive(s.queue)), c.want)
			})
		})
	}
}

// TestCancelledPollReceives has no recording. ElasticMQ and moto behave like this, and users report it of AWS.
func TestCancelledPollReceives(t *testing.T) {
	in(t, nil, func(t *testing.T, s *scene) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = s.client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &s.queue, WaitTimeSeconds: 20})
		s.send(s.queue, "a", "b")
		s.want("left", bodies(s.receive(s.queue)), "b")
	})
}
