// Package child has what the measured processes of the network benchmark share. Each reads a [Job] from its standard
// input, prints a [Result], and ends when its input is closed. In a rolling deploy, it prints each call instead. The
// package is also built in an earlier commit, so it needs only the standard library.
package child

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"time"
)

// Job describes one run.
type Job struct {
	Broker string
	// URL leads to the proxy, or to the broker if there is none. Proxy is its host and port.
	URL, Proxy string
	Manifest   json.RawMessage
	// Messages is the size of the backlog.
	Messages, BodySize int
	// Failing is the number of messages that always fail. They have the lowest numbers.
	Failing int
	// IsShuffled puts the backlog in a random order, instead of the order of its numbers.
	IsShuffled bool
	// RetryDelay is how long a failed message waits. It is 0 in a benchmark without failures.
	RetryDelay time.Duration

	// IsPeer selects another library instead of the unbounded loop.
	IsPeer  bool
	Workers int
	// Window bounds the unsettled messages. 0 is the library's default.
	Window int
	// Work is how long the handler sleeps.
	Work time.Duration

	WarmUp, Time time.Duration
	// StallTime ends a run whose handler is no longer called. 0 is no limit.
	StallTime time.Duration

	// Role is "" except in a rolling deploy, in which Pace replaces Work.
	Role Role
	Pace Pace
}

// Healthy returns the number of messages that succeed.
func (j Job) Healthy() int { return j.Messages - j.Failing }

// Dial connects to the proxy, whichever address Kafka has advertised.
func (j Job) Dial(network, address string) (net.Conn, error) {
	return j.DialContext(context.Background(), network, address)
}

// DialContext is [Job.Dial] with a context.
func (j Job) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, j.Proxy)
}

// Result is what a run measured. Handled, Elapsed and Busy leave out the warm-up.
type Result struct {
	Handled int
	Elapsed time.Duration
	// Busy is the sum of the handler calls' durations.
	Busy    time.Duration
	PeakMiB float64

	Failed, Succeeded int
	IsStalled         bool
}

// Rate returns the messages a second. A stalled consumer has the rate 0.
func (r Result) Rate() float64 {
	if r.IsStalled || r.Handled == 0 {
		return 0
	}
	return float64(r.Handled) / r.Elapsed.Seconds()
}

// BusyWorkers returns the mean number of handler calls in progress.
func (r Result) BusyWorkers() float64 { return r.Busy.Seconds() / r.Elapsed.Seconds() }

// Consumer passes each message's body to handle, and acks it, or retries it after an error. It closes gracefully when
// ctx ends, and then returns. The unbounded loops take part in no deploy, and may return while their goroutines run.
type Consumer func(ctx context.Context, job Job, handle func(body []byte) error) error

// Main measures a consumer.
func Main(consume Consumer) {
	var job Job
	input := json.NewDecoder(os.Stdin)
	Check(input.Decode(&job))

	if job.Role != "" {
		serve(job, input, consume)
		return
	}

	m := newMeter(job)
	go func() { Check(consume(context.Background(), job, m.handle)) }()

	result := <-m.result
	result.PeakMiB = peakMiB()
	Check(json.NewEncoder(os.Stdout).Encode(result))

	// The parent asks the broker about this consumer first.
	_, err := io.Copy(io.Discard, os.Stdin)
	Check(err)
}

// Check ends the process if there is an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func peakMiB() float64 {
	status, err := os.ReadFile("/proc/self/status")
	Check(err)

	var kib float64
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(value, &kib)
	Check(err)

	return kib / 1024
}
