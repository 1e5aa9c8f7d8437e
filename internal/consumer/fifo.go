package consumer

import "slices"

// fifo is a queue of tasks. tasks[head:] are in it.
type fifo struct {
	tasks []*task
	head  int
}

func (q *fifo) len() int { return len(q.tasks) - q.head }

func (q *fifo) first() *task { return q.tasks[q.head] }

func (q *fifo) all() []*task { return q.tasks[q.head:] }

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
func (q *fifo) take(match func(*task) bool) []*task {
	q.tasks, q.head = slices.Delete(q.tasks, 0, q.head), 0
	return extract(&q.tasks, match)
}

// extract removes and returns the elements that match. It calls match once for each, in order.
func extract[T any](list *[]T, match func(T) bool) (taken []T) {
	*list = slices.DeleteFunc(*list, func(x T) bool {
		if !match(x) {
			return false
		}
		taken = append(taken, x)
		return true
	})
	return taken
}
