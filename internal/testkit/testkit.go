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
	deadline := time.Now().Add(timeout)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		ok, state := condition()
		if ok {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %v: %s", timeout, state)
		}
		time.Sleep(pause)
	}
}
