// Package plural chooses the form of a word for a count.
package plural

import (
	"fmt"
)

// Of returns one if n is 1, and many otherwise.
func Of[T ~int | ~int64 | ~uint64](n T, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Messages returns "1 message" or "2 messages".
func Messages[T ~int | ~int64 | ~uint64](n T) string {
	return fmt.Sprint(n, Of(n, " message", " messages"))
}
