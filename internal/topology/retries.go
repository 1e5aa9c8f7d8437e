package topology

import "math"

// Retries returns the retry count in a message's headers, or 0 if they have none. In a hold queue, that is the number
// of failed attempts.
func (h Headers) Retries(headers map[string]any) int64 {
	for _, name := range append([]string{h.RetryCount}, h.RetryCountAlso...) {
		if n, ok := HeaderInteger(headers[name]); ok && name != "" {
			return max(0, min(max(0, n), math.MaxInt32)-int64(h.RetryCountFrom))
		}
	}
	return 0
}
