package main

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// childCommand starts the process whose memory is measured. Its arguments are those of runChild.
const childCommand = "child"

// runChild consumes a number of messages.
func runChild(job, address, manifest, count string) error {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	want, _ := strconv.ParseInt(count, 10, 64)
	if job == jobTopics || job == jobOutage {
		return runTopicsChild(address, strings.Split(manifest, ","), workload{job: job, calls: int(want)})
	}

	m, err := redeliver.LoadManifest(manifest)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var handled atomic.Int64
	work := func() {
		time.Sleep(time.Millisecond)
		if handled.Add(1) == want {
			stop()
		}
	}
	h := redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		work()
		return redeliver.Ack()
	})

	var c redeliver.Runner
	if job == jobHandleDead {
		onKafka := kafka.Config{Brokers: strings.Split(address, ","), Manifest: m}
		c, err = kafka.HandleDead(ctx, onKafka, func(context.Context, *redeliver.DeadMessage) error {
			work()
			return nil
		})
	} else {
		c, err = open(ctx, address, m, h)
	}
	if err != nil {
		return err
	}

	err = c.Run(ctx)
	fmt.Printf(`{"scanned": %d}`, handled.Load())
	return err
}

// open opens a consumer with default settings.
func open(ctx context.Context, address string, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
	type runner = redeliver.Runner
	return map[string]func() (runner, error){
		"kafka": func() (runner, error) {
			return kafka.Open(ctx, kafka.Config{Brokers: strings.Split(address, ","), Manifest: m, Handler: h})
		},
		"nats":  func() (runner, error) { return nats.Open(ctx, nats.Config{URL: address, Manifest: m, Handler: h}) },
		"redis": func() (runner, error) { return redis.Open(ctx, redis.Config{URL: address, Manifest: m, Handler: h}) },
		"rabbitmq": func() (runner, error) {
			return rabbitmq.Open(ctx, rabbitmq.Config{URL: address, Manifest: m, Handler: h})
		},
		"sqs": func() (runner, error) {
			emulator := aws.Config{
				BaseEndpoint: &address, Region: strings.Split(topology.ManifestOf(m).WorkQueue.ARN, ":")[3],
				Credentials: credentials.NewStaticCredentialsProvider("test", "test", ""),
			}
			return sqs.Open(ctx, sqs.Config{AWS: &emulator, Manifest: m, Handler: h})
		},
	}[topology.ManifestOf(m).Broker]()
}
