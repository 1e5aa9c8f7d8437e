package sidecar

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// serve connects a sidecar to a server with so many workers. A message's body is the time that it takes. A request
// that is queued runs even if its client has gone.
func serve(t *testing.T, workers int) (s *Sidecar, runs *atomic.Int64) {
	t.Helper()
	s, err := configured(t, func(c *Config) { c.Timeout, c.AdaptsConcurrency = 30*time.Second, true })
	if err != nil {
		t.Fatal(err)
	}
	busy, runs := make(chan struct{}, workers), new(atomic.Int64)
	s.downErr = nil
	s.app.client.dial = func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			r, err := http.ReadRequest(bufio.NewReader(far))
			if err != nil {
				return
			}
			body, _ := io.ReadAll(r.Body)
			takes, _ := time.ParseDuration(string(body))
			busy <- struct{}{}
			runs.Add(1)
			_ = sleep.For(t.Context(), takes)
			<-busy
			_, _ = io.WriteString(far, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
		}()
		return near, nil
	}
	return s, runs
}

func TestConcurrencyFitsTheServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		workers int
		seconds []int
		// mostOpen bounds the limit at the end, unless it is 0.
		mostOpen int
	}{
		"one at a time":            {1, []int{5}, 4},
		"one at a time, and slow":  {1, []int{29}, 3},
		"one at a time, and mixed": {1, []int{1, 20, 3, 9, 25}, 4},
		"three at a time":          {3, []int{20}, 0},
		"all at once":              {8, []int{20}, 0},
		"all at once, and mixed":   {8, []int{1, 20, 3, 9, 25, 14, 6}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const messages = 160
				s, runs := serve(t, c.workers)
				jobs, ideal, begun := make(chan time.Duration), time.Duration(0), time.Now()
				var workers sync.WaitGroup
				for range redeliver.DefaultWorkers {
					workers.Go(func() {
						for takes := range jobs {
							if o := s.handle(t.Context(), &redeliver.Message{Body: []byte(takes.String())}, nil); o.Err() != nil {
								t.Error(o)
							}
						}
					})
				}
				for i := range messages {
					takes := time.Duration(c.seconds[i%len(c.seconds)]) * time.Second
					ideal += takes / time.Duration(c.workers)
					jobs <- takes
				}
				close(jobs)
				workers.Wait()
				limit := s.app.limiter.limit
				if runs.Load() != messages || time.Since(begun) > ideal*13/10 || c.mostOpen > 0 && limit > c.mostOpen {
					t.Errorf("%d runs in %s (ideal %s), and the limit is %d", runs.Load(), time.Since(begun), ideal, limit)
				}
			})
		})
	}
}

// One process of the server is busy with an earlier request, while another answers a later one.
func TestOvertakenRequestMayStillWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q serverQueue
		expired := make(chan time.Time)
		first := q.add(time.Minute, true, nil)
		q.add(time.Minute, true, func() { expired <- time.Now() })
		time.Sleep(time.Second)
		q.remove(q.add(time.Minute, true, nil), true)
		time.Sleep(50 * time.Second)
		q.remove(first, true)
		started := time.Now()
		if got := (<-expired).Sub(started).Truncate(time.Second); got != time.Minute {
			t.Errorf("it timed out %s after its start", got)
		}
	})
}

func TestRequestsToAHangingServerEndSoon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q serverQueue
		for range 100 {
			expired := make(chan struct{})
			request := q.add(time.Minute, true, func() { close(expired) })
			go func() {
				<-expired
				q.remove(request, false)
			}()
		}
		if time.Sleep(hangThreshold*time.Minute + time.Second); !q.isIdleFor(0) {
			t.Error("requests are still open")
		}
	})
}
