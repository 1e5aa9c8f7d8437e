package conformance

import (
	"bytes"
	"sync"
	"testing"
)

// Log is a log that a test may read while it is written.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// NewLog returns a log whose end is printed if the test fails.
func NewLog(t *testing.T) *Log {
	l := &Log{}
	t.Cleanup(func() {
		if t.Failed() {
			text := l.String()
			t.Logf("the log ends with\n%s", text[max(0, len(text)-4000):])
		}
	})
	return l
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

// String returns the text so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}
