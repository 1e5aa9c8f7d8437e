package consumer

import (
	"container/heap"
	"slices"
	"time"
)

// held is a task that waits, and the action that follows when it is due.
type held struct {
	*task
	next Action
	due  time.Time
	// blocking is true if it exceeds Config.MaxHeld, and therefore takes the place of a worker.
	blocking bool
}

// holds are the tasks that wait, ordered by their due times.
type holds struct {
	heap heldHeap
	// deferred and blocking count those kinds of tasks, and bytes is the size of all bodies.
	deferred, blocking, bytes int
}

func (h *holds) len() int { return len(h.heap) }

func (h *holds) add(x *held) {
	heap.Push(&h.heap, x)
	h.count(x, 1)
}

// next returns the first due time, or zero.
func (h *holds) next() time.Time {
	if len(h.heap) == 0 {
		return time.Time{}
	}
	return h.heap[0].due
}

// takeDue removes the tasks that are due.
func (h *holds) takeDue(now time.Time) (due []*held) {
	for len(h.heap) > 0 && !h.heap[0].due.After(now) {
		due = append(due, h.pop())
	}
	return due
}

// pop removes the task that is due first.
func (h *holds) pop() *held {
	x := heap.Pop(&h.heap).(*held)
	h.count(x, -1)
	return x
}

// take removes the tasks that match.
func (h *holds) take(match func(*task) bool) (taken []*held) {
	h.heap = slices.DeleteFunc(h.heap, func(x *held) bool {
		if !match(x.task) {
			return false
		}
		h.count(x, -1)
		taken = append(taken, x)
		return true
	})
	heap.Init(&h.heap)
	return taken
}

func (h *holds) tasks() []*task {
	tasks := make([]*task, len(h.heap))
	for i, x := range h.heap {
		tasks[i] = x.task
	}
	return tasks
}

func (h *holds) count(x *held, by int) {
	h.bytes += by * len(x.Message.Body)
	if x.blocking {
		h.blocking += by
	} else if x.next.Fate == FateDeferred {
		h.deferred += by
	}
}

// heldHeap implements heap.Interface.
type heldHeap []*held

func (h heldHeap) Len() int           { return len(h) }
func (h heldHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h heldHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *heldHeap) Push(x any)        { *h = append(*h, x.(*held)) }

func (h *heldHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return x
}
