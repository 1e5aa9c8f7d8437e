package sidecar

import (
	"context"
	"crypto/rand"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// RetrySources implements [retrying.Provider].
func (g Group) RetrySources() (sources []retrying.Source) {
	for _, s := range g {
		s.mu.Lock()
		c := s.consumer
		s.mu.Unlock()
		if c != nil {
			sources = append(sources, retrying.SourcesOf(c)...)
			continue
		}
		for _, queue := range s.manifest.WorkQueues() {
			sources = append(sources, closedQueue{s, queue.Name})
		}
	}
	return sources
}

// closedQueue stands for a work queue while the sidecar has no consumer, so that operators still find its topic.
type closedQueue struct {
	sidecar *Sidecar
	name    string
}

func (q closedQueue) Failing() (retrying.Queue, []retrying.Message) {
	m := &q.sidecar.manifest
	return retrying.Queue{
		Broker: m.Broker, VHost: m.VHost, Topic: m.Topic, Queue: q.name, Group: m.WorkQueue.Reader(),
		AcceptsActions: q.sidecar.cfg.Consumer.ActionToken != nil, Pauses: q.pauses(),
	}, nil
}

func (q closedQueue) pauses() []retrying.Pause {
	pauses := q.sidecar.pauseSwitch.Pauses()
	if q.sidecar.downReason() != nil {
		pauses = append(pauses, retrying.Pause{By: retrying.ByApplication})
	}
	return pauses
}

func (q closedQueue) PauseState() (retrying.PauseState, bool) {
	m := q.sidecar.manifest
	queue := m.WorkQueue
	queue.Name = q.name
	return q.sidecar.pauseSwitch.State(m, queue, q.pauses()), true
}

func (q closedQueue) TakePauseStep(request retrying.PauseRequest, client string) {
	q.sidecar.pauseSwitch.TakeStep(request, client)
}

func (q closedQueue) ActionToken() (string, error) {
	if token := q.sidecar.cfg.Consumer.ActionToken; token != nil {
		return token()
	}
	return "", nil
}

// closedInstance differs between processes.
var closedInstance = rand.Text()

func (closedQueue) Instance() string { return closedInstance }

func (closedQueue) Act(context.Context, retrying.Action, map[string]bool, string) []retrying.Result {
	return nil
}
