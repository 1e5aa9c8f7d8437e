package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// sqsBacklogDivisor lowers the limits of a backlog, because the fake reads its whole queue for each request.
const sqsBacklogDivisor = 5

// sqsBroker starts a fake for each run.
type sqsBroker struct{}

func (sqsBroker) Close() {}

func (sqsBroker) fill(ctx context.Context, name string, job child.Job) (backlog, error) {
	s := &fakeSQS{service: fake.New()}
	s.server = httptest.NewServer(s)

	spec := sqstopology.Spec{Retry: retryPolicy(job), DeadLetterQueue: name + "-dlq"}
	spec.Topic = name
	t, err := topics.SQS(ctx, s, spec)
	if err == nil {
		err = publish(ctx, job, t.OpenPublisher)
	}
	if err != nil {
		s.server.Close()
		return backlog{}, err
	}

	remove := func() error {
		s.server.Close()
		return nil
	}

	queue := backlog{manifest: t.Doc, url: s.Endpoint(), remove: remove, requestsPerMessage: s.requestsPerMessage}
	queue.connect = connectWith(job, t.OpenPublisher, noKey)
	return queue, nil
}

// fakeSQS is a [topics.Emulator].
type fakeSQS struct {
	service *fake.Service
	server  *httptest.Server
	// receives leaves out the long polls that still wait when a run ends.
	receives atomic.Int64
}

func (s *fakeSQS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.service.ServeHTTP(w, r)

	if r.Header.Get("X-Amz-Target") == "AmazonSQS.ReceiveMessage" && r.Context().Err() == nil {
		s.receives.Add(1)
	}
}

func (s *fakeSQS) Config() aws.Config { return s.service.Config() }
func (s *fakeSQS) Endpoint() string   { return s.server.URL }
func (*fakeSQS) Region() string       { return fake.Region }
func (*fakeSQS) Account() string      { return fake.Account }

// requestsPerMessage divides deletes by the deleted messages and other requests by the received ones, because a run
// ends with a full window.
func (s *fakeSQS) requestsPerMessage() float64 {
	requests := s.service.Requests()
	entries := s.service.Entries()

	deletes := requests["DeleteMessageBatch"]
	deleted := entries["DeleteMessageBatch"]

	others := int(s.receives.Load()) + requests["ChangeMessageVisibilityBatch"]
	received := entries["ReceiveMessage"]

	return float64(deletes)/float64(deleted) + float64(others)/float64(received)
}
