package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
)

// natsWindowBytes is below the 64 MiB of unsent data at which a NATS server disconnects a client.
const natsWindowBytes = 40_000_000

// kafkaPeerWarmUp outlasts the start of Watermill on Kafka, which can read a single partition for its first seconds.
const kafkaPeerWarmUp = 20 * time.Second

// scene is the conditions under which the contenders are compared.
type scene struct {
	roundTrip, work time.Duration
	bodyKB, workers int
}

func (s scene) String() string {
	return fmt.Sprintf("round trip %d ms, %d KB, %d workers at %d ms",
		s.roundTrip.Milliseconds(), s.bodyKB, s.workers, s.work.Milliseconds())
}

// scenes returns every combination of the flags.
func (o *options) scenes() (scenes []scene, _ error) {
	for body := range strings.SplitSeq(o.bodies, ",") {
		for handler := range strings.SplitSeq(o.handlers, ",") {
			for roundTrip := range strings.SplitSeq(o.roundTrips, ",") {
				s, err := parseScene(fmt.Sprintf("-rtt %s -body %s -handler %s", roundTrip, body, handler))
				if err != nil {
					return nil, err
				}
				scenes = append(scenes, s)
			}
		}
	}
	return scenes, nil
}

func parseScene(flags string) (s scene, _ error) {
	_, err := fmt.Sscanf(flags, "-rtt %d -body %d -handler %dx%d\n", &s.roundTrip, &s.bodyKB, &s.workers, &s.work)
	if err != nil || s.bodyKB < 1 || s.workers < 1 {
		return s, harness.UsageError(flags + " is not valid: use numbers, as in -rtt 20 -body 1 -handler 64x10")
	}

	s.roundTrip *= time.Millisecond
	s.work *= time.Millisecond
	return s, nil
}

// job returns a run without its topic and its addresses.
func (o *options) job(brokerName string, s scene, c contender) child.Job {
	job := child.Job{
		Broker: brokerName, Messages: o.backlogSize(brokerName, s), BodySize: s.bodyKB * 1000,
		Workers: s.workers, Work: s.work, WarmUp: o.warmUp, Time: o.time,
	}

	switch c.name {
	case peer:
		job.IsPeer = true
		job.Window = contest.Window(s.workers)
	case unbounded:
		job.Window = contest.Unbounded
	default:
		job.Window = c.prefetch
	}

	if brokerName == "nats" && (c.name == peer || c.name == unbounded) {
		job.Window = min(job.Window, natsWindowBytes/job.BodySize)
	}
	if brokerName == "kafka" && c.name == peer {
		job.WarmUp = max(job.WarmUp, kafkaPeerWarmUp)
	}
	return job
}

// backlogSize returns the number of messages that the workers can handle in a run, within the flags' limits.
func (o *options) backlogSize(brokerName string, s scene) int {
	limit := min(o.Messages, o.backlogMB*1000/s.bodyKB)
	if brokerName == "sqs" {
		limit /= sqsBacklogDivisor
	}

	if s.work == 0 {
		return limit
	}
	return min(limit, s.workers*int((o.warmUp+o.time)/s.work))
}
