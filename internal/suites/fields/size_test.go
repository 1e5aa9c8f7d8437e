package fields

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A message that a broker has accepted returns from the dead-letter queue, although our headers do not fit beside it.
func TestAMessageAtTheSizeLimitReturns(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, c := range map[string]struct {
		open    func(*testing.T, variant) *topic
		variant variant
		limit   int
		// lacksOrigin and lacksSubject say that a copy in the dead-letter queue has no space to record those.
		lacksOrigin, lacksSubject bool
	}{
		"RabbitMQ headers": {open: onRabbitMQ, variant: variant{padding: 131_000}, limit: 1024, lacksOrigin: true},
		"NATS headers":     {open: onNATS, variant: variant{padding: 65_516}, limit: 1024, lacksSubject: true},
		"SQS":              {open: onSQS, limit: mib, lacksOrigin: true},
		"SQS send":         {open: onSQS, variant: variant{sends: true}, limit: mib},
		"SQS queue":        {open: onSQS, variant: variant{maxSize: 4096}, limit: 4096},
		"SQS queue, send":  {open: onSQS, variant: variant{sends: true, maxSize: 4096}, limit: 4096},
		"NATS server":      {open: onNATS, limit: mib, lacksSubject: true},
		"NATS stream":      {open: onNATS, variant: variant{maxSize: 4096}, limit: 4096},
		"Redis":            {open: onRedis, variant: variant{maxSize: mib}, limit: mib},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := &journey{topic: c.open(t, c.variant), t: t, bodies: map[string]bool{}}
			gaps := []int{0, 60, 200}
			if c.variant.padding > 0 {
				gaps = gaps[:1]
			}
			for _, gap := range gaps {
				noise := make([]byte, c.limit)
				_, _ = rand.Read(noise)
				body := base64.StdEncoding.EncodeToString(noise)[:c.limit-gap]
				testkit.Must(t, j.sendBody(body))
				j.bodies[body] = true
			}

			shell := shellOf(t, topology.ManifestOf(j.manifest), j.env)
			restore, replay := "dlq import topic.json export.jsonl", "dlq replay topic.json"
			if c.lacksSubject {
				replay += " --routing-key order.created"
			}

			j.rejectAll(len(gaps))
			shell.Run("dlq export topic.json export.jsonl", 0)
			shell.Run(replay, 0, fmt.Sprint(len(gaps), " replayed"))
			j.rejectAll(len(gaps))
			shell.Run("dlq purge topic.json --yes --where true", 0)

			if c.lacksOrigin {
				shell.Run(restore, 2, "no space to record", "--accept-loss")
				shell.Run(restore+" --accept-loss", 0)
			} else {
				shell.Run(restore, 0)
			}
			shell.Run(replay, 0, fmt.Sprint(len(gaps), " replayed"))
			j.rejectAll(len(gaps))

			if !c.lacksSubject {
				shell.Run(restore+" --replay", 0)
				j.rejectAll(2 * len(gaps))
			}
		})
	}
}

// rejectAll runs a consumer until it has dead-lettered each body, and the queue has n dead letters.
func (j *journey) rejectAll(n int) {
	j.t.Helper()
	var mu sync.Mutex
	seen := map[string]bool{}
	consumer, err := j.consume(redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		mu.Lock()
		defer mu.Unlock()
		if j.bodies[string(m.Body)] {
			seen[string(m.Body)] = true
		}
		return redeliver.Reject(errFailed)
	}))
	testkit.Must(j.t, err)

	ctx, stop := context.WithCancel(j.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = consumer.Run(ctx) })
	defer running.Wait()
	defer stop()

	testkit.WaitFor(j.t, func() (bool, string) {
		mu.Lock()
		defer mu.Unlock()
		return len(seen) == len(j.bodies), fmt.Sprintf("the handler has seen %d of %d bodies", len(seen), len(j.bodies))
	})
	testkit.WaitFor(j.t, func() (bool, string) {
		report, err := j.replay(redeliver.ReplayOptions{DryRun: true, Limit: 1})
		return report.Found == n, fmt.Sprintf("%d of %d dead letters, error %v", report.Found, n, err)
	})
}
