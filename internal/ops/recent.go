package ops

import (
	"hash/crc32"
	"strings"
	"sync/atomic"
)

// recent caches the results of one slow function of a text. Most errors of a queue are the same once their numbers are
// masked. It is safe for concurrent use.
type recent[T any] [256]atomic.Pointer[recentResult[T]]

type recentResult[T any] struct {
	text  string
	value T
}

func (r *recent[T]) get(text string, compute func(string) T) T {
	slot := &r[crc32.ChecksumIEEE([]byte(text))%uint32(len(r))]
	if known := slot.Load(); known != nil && known.text == text {
		return known.value
	}

	text = strings.Clone(text) // it may be a part of a long error
	value := compute(text)
	slot.Store(&recentResult[T]{text, value})
	return value
}
