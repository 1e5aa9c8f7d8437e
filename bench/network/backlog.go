package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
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
	return publishWithKeys(ctx, job, open, func(int) string { return "" })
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
	for from := 0; from < job.Messages; from += batchSize {
		messages := make([]redeliver.Outgoing, min(batchSize, job.Messages-from))
		for i := range messages {
			messages[i].Body = bodyOf(from+i, job.BodySize)
			messages[i].RoutingKey = keyOf(from + i)
		}
		group.Go(func() error { return p.Publish(ctx, messages...) })
	}
	return group.Wait()
}
