package main

import (
	"fmt"
	"sync"
	"time"
)

// idLength is how much of a body's start tells it from the others of its topic.
const idLength = 16

// workload says how a process on many topics is loaded.
type workload struct {
	// job is jobTopics or jobOutage.
	job string
	// calls is the number of different messages that must succeed on each topic.
	calls int
}

// application is the handler of many topics, in the library's process or behind the sidecar. It closes done once every
// topic has had its calls.
type application struct {
	workload
	done chan struct{}

	mu          sync.Mutex
	firstCallAt time.Time
	// handled has the ids of each topic's successes.
	handled    map[string]map[string]bool
	topicsLeft int
}

func newApplication(topics int, load workload) *application {
	return &application{
		workload: load, done: make(chan struct{}), handled: make(map[string]map[string]bool), topicsLeft: topics,
	}
}

func (a *application) handle(topic string, body []byte) error {
	if a.job == jobTopics {
		time.Sleep(topicHandlerTime)
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	if a.firstCallAt.IsZero() {
		a.firstCallAt = time.Now()
	}
	if a.job == jobOutage && time.Since(a.firstCallAt) < outageDuration {
		return errScripted
	}

	a.count(topic, string(body[:min(len(body), idLength)]))
	return nil
}

func (a *application) count(topic, id string) {
	if a.handled[topic] == nil {
		a.handled[topic] = make(map[string]bool)
	}
	ids := a.handled[topic]
	if ids[id] {
		return
	}

	ids[id] = true
	if len(ids) != a.calls {
		return
	}

	a.topicsLeft--
	if a.topicsLeft == 0 {
		close(a.done)
	}
}

// checkDone returns an error unless every topic has had its calls.
func (a *application) checkDone() error {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.topicsLeft == 0 {
		return nil
	}

	handled := 0
	for _, ids := range a.handled {
		handled += len(ids)
	}
	return fmt.Errorf("%d topics are unfinished, after %d successes", a.topicsLeft, handled)
}
