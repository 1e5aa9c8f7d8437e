package child

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
)

// NumberDigits is the length of the decimal number, from 0, with which each body starts.
const NumberDigits = 8

var errFailing = errors.New("this message always fails")

// meter is the handler. The warm-up starts once every failing message has been tried, and takes at most a third of the
// healthy backlog. The measurement follows, until its time is over or the backlog is empty.
type meter struct {
	job    Job
	result chan Result

	mu              sync.Mutex
	isHandled       []bool
	firstAt, warmAt time.Time
	// stall is nil before the first call, and if the job has no StallTime.
	stall    *time.Timer
	measured Result
}

func newMeter(job Job) *meter {
	return &meter{job: job, result: make(chan Result, 1), isHandled: make([]bool, job.Messages)}
}

func (m *meter) handle(body []byte) error {
	var busy time.Duration
	if m.job.Work > 0 {
		start := time.Now()
		time.Sleep(m.job.Work)
		busy = time.Since(start)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	number, err := m.identify(body)
	Check(err)
	m.isHandled[number] = true
	m.postponeStall()

	var outcome error
	if number < m.job.Failing {
		m.measured.Failed++
		outcome = errFailing
	} else {
		m.measured.Succeeded++
	}

	// On Kafka, one partition can reach its healthy messages before another has tried its failing ones.
	if m.measured.Failed == m.job.Failing {
		m.record(time.Now(), busy)
	}
	return outcome
}

// identify returns the number of a message that has not been handled yet.
func (m *meter) identify(body []byte) (int, error) {
	if len(body) != m.job.BodySize {
		return 0, fmt.Errorf("a body has %d bytes instead of %d", len(body), m.job.BodySize)
	}

	number, err := strconv.Atoi(string(body[:NumberDigits]))
	if err != nil {
		return 0, err
	}
	if m.isHandled[number] {
		return 0, fmt.Errorf("message %d was handled twice", number)
	}
	return number, nil
}

func (m *meter) record(now time.Time, busy time.Duration) {
	if m.firstAt.IsZero() {
		m.firstAt = now
	}

	switch {
	case !m.warmAt.IsZero():
		m.measured.Handled++
		m.measured.Busy += busy
		m.measured.Elapsed = now.Sub(m.warmAt)
	case now.Sub(m.firstAt) >= m.job.WarmUp || m.measured.Succeeded >= m.job.Healthy()/3:
		m.warmAt = now
	}

	if m.measured.Elapsed >= m.job.Time || m.measured.Succeeded == m.job.Healthy() {
		m.report()
	}
}

func (m *meter) postponeStall() {
	switch {
	case m.stall != nil:
		m.stall.Reset(m.job.StallTime)
	case m.job.StallTime > 0:
		m.stall = time.AfterFunc(m.job.StallTime, m.reportStall)
	}
}

func (m *meter) reportStall() {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.measured.IsStalled = true
	m.report()
}

func (m *meter) report() {
	select {
	case m.result <- m.measured:
	default: // only the first result is read
	}
}
