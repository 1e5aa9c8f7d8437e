// Command others is the network benchmark's process for the peers and the unbounded loops.
package main

import (
	"context"
	"encoding/json"

	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// run is a job with its topic and its handler.
type run struct {
	child.Job
	topic topology.Manifest
	try   func(body []byte) error
}

// handle is the handler of a loop without retries.
func (r run) handle(body []byte) { child.Check(r.try(body)) }

type loop func(run, context.Context) error

var peers = map[string]loop{
	"rabbitmq": run.watermillAMQP, "nats": run.watermillNATS, "kafka": run.watermillKafka, "redis": run.asynq,
}

var unboundedLoops = map[string]loop{
	"rabbitmq": run.bareAMQP, "nats": run.bareNATS, "kafka": run.bareKafka, "redis": run.bareRedis, "sqs": run.bareSQS,
}

func main() { child.Main(consume) }

func consume(ctx context.Context, job child.Job, handle func([]byte) error) error {
	r := run{Job: job, try: handle}
	if err := json.Unmarshal(job.Manifest, &r.topic); err != nil {
		return err
	}

	if job.IsPeer {
		return peers[job.Broker](r, ctx)
	}
	return unboundedLoops[job.Broker](r, ctx)
}
