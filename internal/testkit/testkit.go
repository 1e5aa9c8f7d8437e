// Package testkit has the helpers that tests of any layer need. Its subpackages start brokers and run Terraform.
//
// It must not import any other package of this module.
package testkit

import (
	"testing"
	"time"
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WaitFor polls a condition until it holds. After two minutes, it fails the test with the last state that the condition
// returned.
func WaitFor(t testing.TB, condition func() (ok bool, state string)) {
	t.Helper()
	const timeout = 2 * time.Minute
	for start := time.Now(); ; {
		ok, state := condition()
		if ok {
			return
		}
		if time.Since(start) > timeout {
			t.Fatalf("after %v: %s", timeout, state)
		}
		time.Sleep(pauseAfter(time.Since(start)))
	}
}

// pauseAfter returns the pause before the next poll of a wait that has lasted this long. A poll may start a program or
// list a broker's objects, so a long wait polls rarely.
func pauseAfter(waited time.Duration) time.Duration {
	return min(5*time.Millisecond+waited/5, 500*time.Millisecond)
}
