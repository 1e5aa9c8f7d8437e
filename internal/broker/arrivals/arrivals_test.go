package arrivals_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
)

func TestAwaitQuiet(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// messages are the seconds of the arrivals, from the start of the wait.
		messages  []int
		seconds   int
		isRefused bool
	}{
		"idle":                     {messages: []int{-60}},
		"just stopped":             {messages: []int{-3}, seconds: 7},
		"stopped during the apply": {messages: []int{-1, 2, 8}, seconds: 18},
		"a slow publisher":         {messages: []int{-4, 5, 14}, seconds: 14, isRefused: true},
		"a timestamp that is late": {messages: []int{3600}, seconds: 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				read := func(context.Context) (last arrivals.Reading, _ error) {
					for i, second := range c.messages {
						if age := time.Since(start) - time.Duration(second)*time.Second; age >= 0 || i == 0 {
							last = arrivals.Reading{Position: fmt.Sprint(i), Age: age}
						}
					}
					return last, nil
				}

				err := arrivals.AwaitQuiet(t.Context(), arrivals.QuietPeriod, read)
				seconds := int(time.Since(start) / time.Second)
				if errors.Is(err, arrivals.ErrStillArriving) != c.isRefused || seconds != c.seconds {
					t.Errorf("got %v after %d s", err, seconds)
				}
			})
		})
	}
}

func TestASlowReadIsNoSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		read := func(context.Context) (arrivals.Reading, error) {
			time.Sleep(2 * arrivals.QuietPeriod)
			return arrivals.Reading{Position: time.Now().String()}, nil
		}
		if err := arrivals.AwaitQuiet(t.Context(), arrivals.QuietPeriod, read); !errors.Is(err, arrivals.ErrStillArriving) {
			t.Errorf("got %v", err)
		}
	})
}
