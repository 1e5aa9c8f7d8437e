// Command library is the network benchmark's process for our consumer. It is also built in an earlier commit, so it
// uses only the public API.
package main

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func main() { child.Main(consume) }

func consume(ctx context.Context, job child.Job, handle func([]byte) error) error {
	c, err := open(ctx, job, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if err := handle(m.Body); err != nil {
			return redeliver.Retry(err)
		}
		return redeliver.Ack()
	})
	if err != nil {
		return err
	}
	return c.Run(ctx)
}

func open(ctx context.Context, job child.Job, h redeliver.HandlerFunc) (redeliver.Runner, error) {
	m, err := redeliver.ParseManifest(job.Manifest)
	if err != nil {
		return nil, err
	}
	cfg := redeliver.Config{Workers: job.Workers, Prefetch: job.Window}

	openers := map[string]func() (redeliver.Runner, error){
		"kafka": func() (redeliver.Runner, error) {
			return kafka.Open(ctx, kafka.Config{
				Brokers: []string{job.URL}, Manifest: m, Handler: h, Consumer: cfg,
				Options: []kgo.Opt{kgo.Dialer(job.DialContext)},
			})
		},
		"nats": func() (redeliver.Runner, error) {
			return nats.Open(ctx, nats.Config{URL: job.URL, Manifest: m, Handler: h, Consumer: cfg})
		},
		"redis": func() (redeliver.Runner, error) {
			return redis.Open(ctx, redis.Config{URL: job.URL, Manifest: m, Handler: h, Consumer: cfg})
		},
		"rabbitmq": func() (redeliver.Runner, error) {
			return rabbitmq.Open(ctx, rabbitmq.Config{URL: job.URL, Manifest: m, Handler: h, Consumer: cfg})
		},
		"sqs": func() (redeliver.Runner, error) {
			var doc struct {
				WorkQueue struct {
					ARN string `json:"arn"`
				} `json:"work_queue"`
			}
			if err := json.Unmarshal(m.Bytes(), &doc); err != nil {
				return nil, err
			}

			fake := aws.Config{
				BaseEndpoint: &job.URL,
				Region:       strings.Split(doc.WorkQueue.ARN, ":")[3],
				Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
			}
			return sqs.Open(ctx, sqs.Config{AWS: &fake, Manifest: m, Handler: h, Consumer: cfg})
		},
	}

	openConsumer := openers[job.Broker]
	return openConsumer()
}
