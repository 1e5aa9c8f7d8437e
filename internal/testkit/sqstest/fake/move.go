package fake

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// defaultRate is how many messages a task moves per second if the request sets no rate.
const defaultRate = 500

// cancelTakes is how long a cancelled task goes on. A recorded task moved six more messages, at one a second.
const cancelTakes = 6 * time.Second

// task is a message-move task. It is guarded by the service's lock.
type task struct {
	handle              string
	source, destination string
	rate                int
	status              string
	reason              string
	moved, toMove       int64
	started, cancelled  time.Time
}

const (
	running    = "RUNNING"
	cancelling = "CANCELLING"
)

func (s *Service) startMove(c *call) (any, *Error) {
	var in struct {
		SourceArn, DestinationArn    string
		MaxNumberOfMessagesPerSecond int
	}
	if err := c.read(&in); err != nil {
		return nil, err
	}
	source, err := s.find(in.SourceArn)
	if err != nil {
		return nil, noResource("SourceArn")
	}
	if !s.isDeadLetterQueue(in.SourceArn) {
		return nil, invalid("Source queue must be configured as a Dead Letter Queue.")
	}
	if _, err := s.find(in.DestinationArn); err != nil && in.DestinationArn != "" {
		return nil, noResource("DestinationArn")
	}
	for _, t := range s.tasks {
		if t.source == in.SourceArn && (t.status == running || t.status == cancelling) {
			return nil, invalid("There is already a task running. " +
				"Only one active task is allowed for a source queue arn at a given time.")
		}
	}
	id, _ := s.name()
	t := &task{
		handle: id + "@" + in.SourceArn, source: in.SourceArn, destination: in.DestinationArn,
		rate:   in.MaxNumberOfMessagesPerSecond,
		status: running, toMove: int64(len(source.messages)), started: time.Now(),
	}
	s.tasks = append([]*task{t}, s.tasks...)
	go s.run(t)
	return map[string]string{"TaskHandle": t.handle}, nil
}

func (s *Service) isDeadLetterQueue(arn string) bool { return len(s.sourcesOf(arn)) > 0 }

// sourcesOf are the URLs of the queues that dead-letter to this one. s.mu is held.
func (s *Service) sourcesOf(arn string) []string {
	urls := []string{}
	for _, q := range s.queues {
		if target, _, ok := q.redrive(); ok && target == arn {
			urls = append(urls, q.url)
		}
	}
	slices.Sort(urls)
	return urls
}

func (s *Service) listSources(c *call) (any, *Error) {
	q, err := s.findQueue(c, &struct{}{})
	if err != nil {
		return nil, err
	}
	return map[string]any{"queueUrls": s.sourcesOf(QueueARN(q.name))}, nil
}

// run moves messages, some each second, until none is left. No goroutine waits in
// between: a task may outlast its test, and synctest takes that for a deadlock.
func (s *Service) run(t *task) {
	if s.move(t) {
		time.AfterFunc(time.Second, func() { s.run(t) })
	}
}

// move moves messages, and says whether there are more.
func (s *Service) move(t *task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.status == cancelling && time.Since(t.cancelled) >= cancelTakes {
		t.status = "CANCELLED"
		return false
	}
	source, err := s.find(t.source)
	if err != nil {
		t.status, t.reason = "FAILED", "AWS.SimpleQueueService.NonExistentQueue"
		return false
	}
	left := cmp.Or(t.rate, s.script.taskRate, defaultRate)
	for _, m := range slices.Clone(source.messages) {
		if m.visible.After(time.Now()) {
			continue
		}
		if left == 0 {
			return true
		}
		destination := t.destination
		if destination == "" {
			destination = m.source
		}
		q, err := s.find(destination)
		if err != nil {
			t.status, t.reason = "FAILED", err.Query
			if destination == "" {
				t.reason = "CouldNotDetermineMessageSource"
			}
			return false
		}
		source.remove(m)
		again := &message{body: m.body, attributes: m.attributes, trace: m.trace, group: m.group, dedup: m.dedup, sent: time.Now(), visible: time.Now()}
		again.id, again.sequence = s.name()
		q.messages = append(q.messages, again)
		left--
		t.moved++
		s.notify()
	}
	t.status = "COMPLETED"
	return false
}

func (s *Service) listMoves(c *call) (any, *Error) {
	in := struct {
		SourceArn  string
		MaxResults int
	}{MaxResults: 1}
	if err := c.read(&in); err != nil {
		return nil, err
	}
	list := []map[string]any{}
	for _, t := range s.tasks {
		if t.source != in.SourceArn || len(list) == in.MaxResults {
			continue
		}
		shown := map[string]any{
			"Status": t.status, "SourceArn": t.source, "StartedTimestamp": t.started.UnixMilli(),
			"ApproximateNumberOfMessagesMoved": t.moved, "ApproximateNumberOfMessagesToMove": t.toMove,
		}
		if t.rate > 0 {
			shown["MaxNumberOfMessagesPerSecond"] = t.rate
		}
		for name, value := range map[string]string{"DestinationArn": t.destination, "FailureReason": t.reason} {
			if value != "" {
				shown[name] = value
			}
		}
		if t.status == running { // a finished task has no handle
			shown["TaskHandle"] = t.handle
		}
		list = append(list, shown)
	}
	return map[string]any{"Results": list}, nil
}

func (s *Service) cancelMove(c *call) (any, *Error) {
	var in struct{ TaskHandle string }
	if err := c.read(&in); err != nil {
		return nil, err
	}
	_, source, ok := strings.Cut(in.TaskHandle, "@")
	if !ok {
		return nil, invalid("Value for parameter TaskHandle is invalid.")
	}
	if _, err := s.find(source); err != nil {
		return nil, noResource("SourceArn")
	}
	for _, t := range s.tasks {
		if t.handle == in.TaskHandle && t.status == running {
			t.status, t.cancelled = cancelling, time.Now()
			return map[string]int64{"ApproximateNumberOfMessagesMoved": t.moved}, nil
		}
	}
	return nil, notFound("Task does not exist.")
}
