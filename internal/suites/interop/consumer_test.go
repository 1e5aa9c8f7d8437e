package interop_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// success is the answer that makes a handler succeed. Any other is an error's text.
const success = "ok"

// consumer is a library's program or our consumer. Its handler waits for the test's answer.
type consumer struct {
	// attempts has the id of each message that the handler gets. It is closed if the consumer ends.
	attempts chan string
	answer   func(string)
	// stop ends the consumer. An attempt without an answer does not fail.
	stop func()
}

// startProgram runs a library's program until it is ready.
func (w *workspace) startProgram(command []string) *consumer {
	t := w.t
	t.Helper()
	ctx, kill := context.WithCancel(t.Context())
	cmd := w.command(ctx, command[0], command[1:]...)
	stdin, err := cmd.StdinPipe()
	testkit.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	cmd.Stderr = cmd.Stdout
	testkit.Must(t, cmd.Start())

	c := &consumer{attempts: make(chan string, 100), answer: func(text string) {
		_, err := io.WriteString(stdin, text+"\n")
		testkit.Must(t, err)
	}}
	ready, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		defer close(c.attempts)
		setReady := sync.OnceFunc(func() { close(ready) })
		lines := bufio.NewScanner(stdout)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			line := lines.Text()
			t.Log("program:", line)
			switch id, isAttempt := strings.CutPrefix(line, "attempt "); {
			case isAttempt:
				c.attempts <- id
			case line == "ready":
				setReady()
			case strings.Contains(line, "PRECONDITION_FAILED"):
				t.Error("the program's declaration conflicts with ours")
			}
		}
		_ = cmd.Wait() // It was killed, or its output says why it ended.
	}()
	c.stop = func() { kill(); <-ended }
	t.Cleanup(c.stop)
	select {
	case <-ready:
	case <-ended:
		t.Fatal("the program ended before it was ready")
	case <-time.After(patience):
		t.Fatal("the program did not become ready")
	}
	return c
}

// startOurs runs our consumer on the manifest.
func (w *workspace) startOurs() *consumer {
	t := w.t
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	answers, ended := make(chan string, 1), make(chan struct{})
	c := &consumer{
		attempts: make(chan string, 100),
		answer:   func(text string) { answers <- text },
		stop:     func() { cancel(); <-ended },
	}
	runner, err := w.consumer(ctx, w.manifest, redeliver.HandlerFunc(
		func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			var body struct{ ID string }
			if err := json.Unmarshal(m.Body, &body); err != nil {
				body.ID = fmt.Sprintf("the unreadable body %q", m.Body)
			}
			t.Logf("ours: attempt %d of %s with %v", m.Attempt(), body.ID, m.Headers)
			c.attempts <- body.ID
			select {
			case <-ctx.Done():
				return redeliver.Defer()
			case text := <-answers:
				if text == success {
					return redeliver.Ack()
				}
				return redeliver.Retry(errors.New(text))
			}
		}))
	testkit.Must(t, err)
	go func() {
		defer close(ended)
		if err := runner.Run(ctx); err != nil {
			t.Errorf("our consumer: %v", err)
		}
	}()
	t.Cleanup(c.stop)
	return c
}
