package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOutageEndsWhenEveryMessageHasSucceeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		app := newApplication(1, workload{job: jobOutage, calls: 2})
		if app.handle("orders", []byte("first")) == nil {
			t.Error("a call succeeded in the outage")
		}
		time.Sleep(outageDuration)

		for _, body := range []string{"first", "first", "second"} {
			if app.checkDone() == nil {
				t.Errorf("the application was done before %q", body)
			}
			if err := app.handle("orders", []byte(body)); err != nil {
				t.Error(err)
			}
		}
		if err := app.checkDone(); err != nil {
			t.Error(err)
		}
	})
}
