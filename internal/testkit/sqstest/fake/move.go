package fake

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// defaultRate is how many messages a task moves per second if the request sets no rate.
const defaultRate = 500

// cancelDelay is how long a cancelled task keeps running. In a recording of AWS, a cancelled task moved six more
// messages, at one a second.
const cancelDelay = 6 * time.Second

// task is a message-move task. It is guarded by the service's lock.
type task struct {
	handle                 string
	source, destination    string
	rate                   int
	status                 string
	reason                 string
	movedCount, totalCount int64
	startedAt, cancelledAt time.Time
}

const (
	statusRunning    = "RUNNING"
	statusCancelling = "CANCELLING"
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
		return nil, invalidParameter("Source queue must be configured as a Dead Letter Queue.")
	}
	if _, err := s.find(in.DestinationArn); err != nil && in.DestinationArn != "" {
		return nil, noResource("DestinationArn")
	}
	for _, t := range s.tasks {
		if t.source == in.SourceArn && (t.status == statusRunning || t.status == statusCancelling) {
			return nil, invalidParameter("There is already a task running. " +
				"Only one active task is allowed for a source queue arn at a given time.")
		}
	}
	id, _ := s.nextID()
	t := &task{
		handle: id + "@" + in.SourceArn, source: in.SourceArn, destination: in.DestinationArn,
		rate:   in.MaxNumberOfMessagesPerSecond,
		status: statusRunning, totalCount: int64(len(source.messages)), startedAt: time.Now(),
	}
	s.tasks = append([]*task{t}, s.tasks...)
	go s.runTask(t)
	return map[string]string{"TaskHandle": t.handle}, nil
}

func (s *Service) isDeadLetterQueue(arn string) bool { return len(s.sourcesOf(arn)) > 0 }

// sourcesOf are the URLs of the queues that dead-letter to the queue with this ARN. s.mu is held.
func (s *Service) sourcesOf(arn string) []string {
	urls := []string{}
	for _, q := range s.queues {
		if target, _, ok := q.redrivePolicy(); ok && target == arn {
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

// runTask moves messages, some each second, until none is left. No goroutine waits in between: a task may outlast its
// test, and synctest reports a waiting goroutine as a deadlock.
func (s *Service) runTask(t *task) {
	if s.moveBatch(t) {
		time.AfterFunc(time.Second, func() { s.runTask(t) })
	}
}

// moveBatch moves one second's worth of messages, and reports whether the task must continue.
func (s *Service) moveBatch(t *task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.status == statusCancelling && time.Since(t.cancelledAt) >= cancelDelay {
		t.status = "CANCELLED"
		return false
	}
	source, err := s.find(t.source)
	if err != nil {
		t.status, t.reason = "FAILED", "AWS.SimpleQueueService.NonExistentQueue"
		return false
	}
	quota := cmp.Or(t.rate, s.script.taskRate, defaultRate)
	for _, m := range slices.Clone(source.messages) {
		if m.visibleAt.After(time.Now()) {
			continue
		}
		if quota == 0 {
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
		newMessage := &message{
			body: m.body, attributes: m.attributes, trace: m.trace, group: m.group, dedupID: m.dedupID, sentAt: time.Now(),
			visibleAt: time.Now(),
		}
		newMessage.id, newMessage.sequence = s.nextID()
		q.messages = append(q.messages, newMessage)
		quota--
		t.movedCount++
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
		result := map[string]any{
			"Status": t.status, "SourceArn": t.source, "StartedTimestamp": t.startedAt.UnixMilli(),
			"ApproximateNumberOfMessagesMoved": t.movedCount, "ApproximateNumberOfMessagesToMove": t.totalCount,
		}
		if t.rate > 0 {
			result["MaxNumberOfMessagesPerSecond"] = t.rate
		}
		for name, value := range map[string]string{"DestinationArn": t.destination, "FailureReason": t.reason} {
			if value != "" {
				result[name] = value
			}
		}
		if t.status == statusRunning { // a finished task has no handle
			result["TaskHandle"] = t.handle
		}
		list = append(list, result)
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
		return nil, invalidParameter("Value for parameter TaskHandle is invalid.")
	}
	if _, err := s.find(source); err != nil {
		return nil, noResource("SourceArn")
	}
	for _, t := range s.tasks {
		if t.handle == in.TaskHandle && t.status == statusRunning {
			t.status, t.cancelledAt = statusCancelling, time.Now()
			return map[string]int64{"ApproximateNumberOfMessagesMoved": t.movedCount}, nil
		}
	}
	return nil, notFound("Task does not exist.")
}
