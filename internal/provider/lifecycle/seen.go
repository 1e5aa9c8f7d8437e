package lifecycle

import (
	"sync"
)

// Seen keeps the objects that a plan has read from the server, by name. The zero value is ready, and it is safe for
// concurrent use.
type Seen[T any] struct{ objects sync.Map }

// Add records an object.
func (s *Seen[T]) Add(name string, object T) { s.objects.Store(name, object) }

// Get returns a recorded object, or the zero value.
func (s *Seen[T]) Get(name string) T {
	value, _ := s.objects.Load(name)
	object, _ := value.(T)
	return object
}

// Read returns a recorded object. If there is none, it calls read and records the result.
func (s *Seen[T]) Read(name string, read func() (T, error)) (T, error) {
	if _, found := s.objects.Load(name); found {
		return s.Get(name), nil
	}

	object, err := read()
	if err == nil {
		s.Add(name, object)
	}
	return object, err
}
