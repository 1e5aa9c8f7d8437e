package hedge_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/hedge"
)

func TestFirst(t *testing.T) {
	t.Parallel()
	errFinal, errElsewhere := errors.New("final"), errors.New("try elsewhere")
	type attempt struct {
		takes time.Duration
		err   error
	}
	type outcome struct {
		winner           int
		err              error
		took             time.Duration
		tried, discarded int32
	}
	const s, ms = time.Second, time.Millisecond
	for name, test := range map[string]struct {
		attempts []attempt
		want     outcome
	}{
		"a quick success":    {[]attempt{{s, nil}, {}}, outcome{0, nil, s, 1, 0}},
		"a final error":      {[]attempt{{s, errFinal}, {}}, outcome{0, errFinal, s, 1, 0}},
		"a silent node":      {[]attempt{{10 * s, nil}, {s, nil}, {}}, outcome{1, nil, 4 * s, 2, 1}},
		"a node that is cut": {[]attempt{{0, errElsewhere}, {}}, outcome{1, nil, 250 * ms, 2, 0}},
		"a slow success":     {[]attempt{{5 * s, nil}, {0, errFinal}}, outcome{0, nil, 5 * s, 2, 0}},
		"only silence":       {[]attempt{{5 * s, errFinal}, {5 * s, errFinal}}, outcome{0, errFinal, 5 * s, 2, 0}},
		"no node serves":     {[]attempt{{0, errElsewhere}, {0, errElsewhere}}, outcome{1, errElsewhere, 250 * ms, 2, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var tried, discarded atomic.Int32
				start := time.Now()
				winner, err := hedge.Attempts[int]{
					Limit: len(test.attempts),
					Try: func(_ context.Context, n int) (int, error) {
						tried.Add(1)
						time.Sleep(test.attempts[n].takes)
						return n, test.attempts[n].err
					},
					IsFinal: func(err error) bool { return errors.Is(err, errFinal) },
					Discard: func(int) { discarded.Add(1) },
				}.First(t.Context())
				took := time.Since(start)
				time.Sleep(time.Minute)
				if got := (outcome{winner, err, took, tried.Load(), discarded.Load()}); got != test.want {
					t.Errorf("got %+v, want %+v", got, test.want)
				}
			})
		})
	}
}
