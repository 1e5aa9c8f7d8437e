package child

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// Role is the part of a process in a rolling deploy.
type Role string

// The old instance starts on the backlog, and the new instance joins it.
const (
	OldInstance Role = "old"
	NewInstance Role = "new"
)

// Pace is the duration of a handler's calls. An instance starts with that of its job, and reads changes from its input.
type Pace struct {
	Success, Failure time.Duration
}

// serve consumes until SIGTERM or the end of its input, and prints the message's number after each call.
func serve(job Job, input *json.Decoder, consume Consumer) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	var pace atomic.Pointer[Pace]
	pace.Store(&job.Pace)
	go func() {
		defer stop()
		for {
			var next Pace
			if input.Decode(&next) != nil {
				return
			}
			pace.Store(&next)
		}
	}()

	Check(consume(ctx, job, func(body []byte) error {
		number, err := strconv.Atoi(string(body[:NumberDigits]))
		Check(err)

		var outcome error
		work := pace.Load().Success
		if number < job.Failing {
			outcome = errFailing
			work = pace.Load().Failure
		}
		time.Sleep(work)

		_, err = fmt.Fprintln(os.Stdout, number)
		Check(err)
		return outcome
	}))
}
