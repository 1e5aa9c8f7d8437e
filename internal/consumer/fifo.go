package consumer

import "slices"

// fifo is a queue of tasks. tasks[head:] are in it.
type fifo struct {
	tasks []*task
	head  int
}

func (q *fifo) len() int { return len(q.tasks) - q.head }

func (q *fifo) first() *task { return q.tasks[q.head] }

func (q *fifo) push(t *task) {
	if q.head > len(q.tasks)/2 && q.head > 64 { // compacting costs at most one move for each pop
		q.tasks, q.head = slices.Delete(q.tasks, 0, q.head), 0
	}
	q.tasks = append(q.tasks, t)
}

func (q *fifo) pop() *task {
	t := q.tasks[q.head]
	q.tasks[q.head] = nil
	q.head++
	if q.head == len(q.tasks) {
		q.tasks, q.head = q.tasks[:0], 0
	}
	return t
}

// promote swaps the first matching task to the front, and reports whether any task matches.
func (q *fifo) promote(match func(*task) bool) bool {
	i := slices.IndexFunc(q.tasks[q.head:], match)
	if i > 0 {
		q.tasks[q.head], q.tasks[q.head+i] = q.tasks[q.head+i], q.tasks[q.head]
	}
	return i >= 0
}

// take removes the tasks that match.
func (q *fifo) take(match func(*task) bool) (taken []*task) {
	q.tasks, q.head = slices.DeleteFunc(slices.Delete(q.tasks, 0, q.head), func(t *task) bool {
		if !match(t) {
			return false
		}
		taken = append(taken, t)
		return true
	}), 0
	return taken
}
