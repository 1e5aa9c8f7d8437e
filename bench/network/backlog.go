package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// backlog is the messages of one run.
type backlog struct {
	manifest topology.Manifest
	// url is the broker's URL, or its host and port.
	url    string
	remove func() error
	// connect opens a publisher for further messages. It is nil on a topic that several runs share.
	connect func(context.Context) (sender, error)
	// requestsPerMessage is nil except on SQS.
	requestsPerMessage func() float64
	// countConsumers is nil except on RabbitMQ.
	countConsumers func() (int, error)
}

func (b backlog) address() string {
	if u, err := url.Parse(b.url); err == nil && u.Host != "" {
		return u.Host
	}
	return b.url
}

// sender publishes single messages by their numbers.
type sender struct {
	send  func(ctx context.Context, number int) error
	close func()
}

// connectWith returns a [backlog.connect] that uses the library's publisher.
func connectWith(
	job child.Job, open func(context.Context) (redeliver.Publisher, error), keyOf func(int) string,
) func(context.Context) (sender, error) {
	return func(ctx context.Context) (sender, error) {
		p, err := open(ctx)
		if err != nil {
			return sender{}, err
		}

		send := func(ctx context.Context, number int) error {
			return p.Publish(ctx, redeliver.Outgoing{Body: bodyOf(number, job.BodySize), RoutingKey: keyOf(number)})
		}
		return sender{send: send, close: func() { _ = p.Close() }}, nil
	}
}

func noKey(int) string { return "" }

// numbersOf returns the numbers of a job's messages in the order of the backlog, which is the same in every run.
func numbersOf(job child.Job) []int {
	if job.IsShuffled {
		return rand.New(rand.NewPCG(1, 1)).Perm(job.Messages) //nolint:gosec // the order is no secret
	}

	numbers := make([]int, job.Messages)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

func newRunName() string { return "run-" + strings.ToLower(cryptorand.Text()) }

// noise is the text from which bodies are cut. It is random, because Kafka's publisher compresses.
var noise = sync.OnceValue(func() string {
	random := make([]byte, 24<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // it never fails
	return base64.StdEncoding.EncodeToString(random)
})

func bodyOf(number, size int) []byte {
	start := number * size % (len(noise()) - size)
	body := []byte(noise()[start : start+size])
	copy(body, fmt.Sprintf("%0*d", child.NumberDigits, number))
	return body
}

// publish writes a job's backlog with the library's publisher.
func publish(ctx context.Context, job child.Job, open func(context.Context) (redeliver.Publisher, error)) error {
	return publishWithKeys(ctx, job, open, noKey)
}

// publishWithKeys gives each message the routing key for its number.
func publishWithKeys(
	ctx context.Context, job child.Job, open func(context.Context) (redeliver.Publisher, error), keyOf func(int) string,
) error {
	const batchBytes = 2 << 20

	p, err := open(ctx)
	if err != nil {
		return err
	}
	defer p.Close()

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(2)

	batchSize := 1 + batchBytes/job.BodySize
	for numbers := range slices.Chunk(numbersOf(job), batchSize) {
		messages := make([]redeliver.Outgoing, len(numbers))
		for i, number := range numbers {
			messages[i].Body = bodyOf(number, job.BodySize)
			messages[i].RoutingKey = keyOf(number)
		}
		group.Go(func() error { return p.Publish(ctx, messages...) })
	}
	return group.Wait()
}
