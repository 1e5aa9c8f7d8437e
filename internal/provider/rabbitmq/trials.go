package rabbitmq

import "sync"

// trials are the trial declarations of one run. Each is carried out once, whoever asks first.
type trials struct {
	mu   sync.Mutex
	done map[string]func() (refusal string, err error)
}

func (t *trials) once(key string, try func() (refusal string, err error)) (refusal string, err error) {
	t.mu.Lock()
	if t.done == nil {
		t.done = map[string]func() (string, error){}
	}
	result, ok := t.done[key]
	if !ok {
		result = sync.OnceValues(try)
		t.done[key] = result
	}
	t.mu.Unlock()
	return result()
}
