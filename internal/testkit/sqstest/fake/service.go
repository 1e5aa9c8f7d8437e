package fake

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// Region and Account are where the queues are.
const (
	Region  = "us-east-1"
	Account = "123456789012"
)

const (
	// endpoint is the placeholder address of the in-process client.
	endpoint = "http://sqs.test"
)

// Service is the test double. It is an http.Handler, and also the transport of the in-process client.
type Service struct {
	mu     sync.Mutex
	queues map[string]*queue
	// script holds the injected failures and the request counts.
	script      script
	tasks       []*task
	permissions *permissions // nil allows everything
	// inFlightLimit is how many messages of a standard queue may be in flight.
	inFlightLimit int
	// lastID is the counter for unique ids.
	lastID uint64
	// changed is closed and replaced when a message may have become available.
	changed chan struct{}
	// deletedAt is when each queue name was last deleted.
	deletedAt map[string]time.Time

	// abandoned lists the long polls whose client has gone. They still receive messages until their deadline.
	abandoned      []abandonedPoll
	abandonedTimer *time.Timer
}

// defaultInFlightLimit is the maximum number of in-flight messages in a standard queue.
const defaultInFlightLimit = 120_000

// New makes a service without queues.
func New() *Service {
	return &Service{
		queues: make(map[string]*queue), inFlightLimit: defaultInFlightLimit, changed: make(chan struct{}),
		deletedAt: make(map[string]time.Time),
		script:    script{requests: make(map[string]int), entryCounts: make(map[string]int)},
	}
}

// LimitInFlight sets how many messages of a standard queue may be in flight. The default is 120,000.
func (s *Service) LimitInFlight(limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlightLimit = limit
}

// Config is a configuration of the AWS SDK that reaches the service without a network. The SDK does not retry.
func (s *Service) Config() aws.Config {
	return aws.Config{
		Region: Region, BaseEndpoint: aws.String(endpoint), HTTPClient: s, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider("test", "test", ""),
	}
}

// Client is a client of the AWS SDK that reaches the service without a network.
func (s *Service) Client(options ...func(*sqs.Options)) *sqs.Client {
	return sqs.NewFromConfig(s.Config(), options...)
}

// CreateQueue makes a queue and returns its URL.
func (s *Service) CreateQueue(t testing.TB, name string, attributes map[string]string) string {
	t.Helper()
	out, err := s.Client().CreateQueue(t.Context(), &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
	if err != nil {
		t.Fatal(err)
	}
	return *out.QueueUrl
}

// QueueARN is the resource name of a queue.
func QueueARN(name string) string { return "arn:aws:sqs:" + Region + ":" + Account + ":" + name }

// Do serves a request of the in-process client.
func (s *Service) Do(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	if isLost := s.serve(response, r); isLost {
		return nil, ErrLost
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// ServeHTTP implements http.Handler.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := httptest.NewRecorder()
	if isLost := s.serve(response, r); isLost {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes())
}

// call is one request.
type call struct {
	ctx    context.Context
	host   string
	action string
	body   []byte
}

// read reads the parameters.
func (c *call) read(into any) *Error {
	if err := json.Unmarshal(c.body, into); err != nil {
		return &Error{Shape: "com.amazon.coral.service#SerializationException", Query: "SerializationException", Message: err.Error()}
	}
	return nil
}

// action carries out a request. s.mu is held.
type action func(s *Service, c *call) (response any, err *Error)

func actions() map[string]action {
	return map[string]action{
		"CreateQueue": (*Service).createQueue, "DeleteQueue": (*Service).deleteQueue, "GetQueueUrl": (*Service).getQueueURL,
		"GetQueueAttributes": (*Service).getAttributes, "SetQueueAttributes": (*Service).setAttributes,
		"SendMessage": (*Service).send, "SendMessageBatch": (*Service).sendBatch,
		"ReceiveMessage": (*Service).receive,
		"PurgeQueue":     (*Service).purge,
		"DeleteMessage":  (*Service).deleteOne, "DeleteMessageBatch": (*Service).deleteBatch,
		"ChangeMessageVisibility": (*Service).changeOne, "ChangeMessageVisibilityBatch": (*Service).changeBatch,
		"StartMessageMoveTask": (*Service).startMove, "ListMessageMoveTasks": (*Service).listMoves, "CancelMessageMoveTask": (*Service).cancelMove,
		"ListDeadLetterSourceQueues": (*Service).listSources, "ListQueues": (*Service).listQueues,
		"TagQueue": (*Service).changeTags, "UntagQueue": (*Service).changeTags, "ListQueueTags": (*Service).listTags,
	}
}

// serve answers a request. It returns true if the response is to be dropped.
func (s *Service) serve(w http.ResponseWriter, r *http.Request) (isLost bool) {
	var body bytes.Buffer
	if r.Body != nil {
		_, _ = io.Copy(&body, r.Body)
	}
	c := &call{ctx: r.Context(), host: "http://" + cmp.Or(r.Host, r.URL.Host), body: body.Bytes()}
	c.action = strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS.")
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.serveAbandoned()
	err := s.beginRequest(c.action)
	if err == nil {
		err = s.authorize(c)
	}
	var response any
	if do, ok := actions()[c.action]; err == nil && ok {
		response, err = do(s, c)
	} else if !ok {
		err = errorWithLegacyCode("UnsupportedOperation", "UnsupportedOperation", "the fake does not know "+c.action)
	}
	w.Header().Set("Content-Type", "application/x-amz-json-1.0")
	if err != nil {
		err.write(w)
		return false
	}
	if response == nil {
		response = struct{}{}
	}
	_ = json.NewEncoder(w).Encode(response)
	return s.consumeResponseDrop(c.action)
}

// notify wakes the waiting long polls. s.mu is held.
func (s *Service) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// find returns the queue that a URL or an ARN names. s.mu is held.
func (s *Service) find(reference string) (*queue, *Error) {
	name := reference[strings.LastIndexAny(reference, "/:")+1:]
	if q := s.queues[name]; q != nil {
		return q, nil
	}
	return nil, noQueue()
}

// Queues are the names of all queues.
func (s *Service) Queues() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.queues))
}
