package consumer

import (
	"container/heap"
	"time"
)

// heldTask is an unacked delivery that waits in this process for a delay, and the action that follows when it is due.
type heldTask struct {
	*task
	next Action
	due  time.Time
	// blocksWorker is true if Config.MaxHeld tasks were already waiting. This task then counts as a busy worker.
	blocksWorker bool
}

// heldTasks are the tasks that wait, ordered by their due times.
type heldTasks struct {
	heap heldHeap
	// deferred and blocking count the deferred tasks and the tasks that block a worker. bytes is the size of all
	// bodies.
	deferred, blocking, bytes int
}

func (h *heldTasks) len() int { return len(h.heap) }

func (h *heldTasks) add(x *heldTask) {
	heap.Push(&h.heap, x)
	h.updateTotals(x, 1)
}

// nextDue returns the first due time, or zero.
func (h *heldTasks) nextDue() time.Time {
	if len(h.heap) == 0 {
		return time.Time{}
	}
	return h.heap[0].due
}

// takeDue removes the tasks that are due.
func (h *heldTasks) takeDue(now time.Time) (due []*heldTask) {
	for len(h.heap) > 0 && !h.heap[0].due.After(now) {
		due = append(due, h.pop())
	}
	return due
}

// pop removes the task that is due first.
func (h *heldTasks) pop() *heldTask {
	x := heap.Pop(&h.heap).(*heldTask)
	h.updateTotals(x, -1)
	return x
}

// last returns a task that is due late, and cheap to remove.
func (h *heldTasks) last() *heldTask { return h.heap[len(h.heap)-1] }

func (h *heldTasks) removeLast() { h.updateTotals(h.heap.Pop().(*heldTask), -1) }

// take removes the tasks that match.
func (h *heldTasks) take(match func(*task) bool) []*heldTask {
	return h.takeHeld(func(x *heldTask) bool { return match(x.task) })
}

func (h *heldTasks) takeHeld(match func(*heldTask) bool) []*heldTask {
	taken := extract((*[]*heldTask)(&h.heap), match)
	for _, x := range taken {
		h.updateTotals(x, -1)
	}
	heap.Init(&h.heap)
	return taken
}

func (h *heldTasks) tasks() []*task {
	tasks := make([]*task, len(h.heap))
	for i, x := range h.heap {
		tasks[i] = x.task
	}
	return tasks
}

func (h *heldTasks) updateTotals(x *heldTask, delta int) {
	h.bytes += delta * len(x.Message.Body)
	if x.blocksWorker {
		h.blocking += delta
	} else if x.next.Fate == FateDeferred {
		h.deferred += delta
	}
}

// heldHeap implements heap.Interface.
type heldHeap []*heldTask

func (h heldHeap) Len() int           { return len(h) }
func (h heldHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h heldHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *heldHeap) Push(x any)        { *h = append(*h, x.(*heldTask)) }

func (h *heldHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return x
}
