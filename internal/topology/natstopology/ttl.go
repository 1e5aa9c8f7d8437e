package natstopology

import (
	"math"
	"strconv"
	"strings"
	"time"
)

const (
	// HeaderTTL is a message's own lifetime. Only a stream with AllowMessageTTL acts on it.
	HeaderTTL = "Nats-TTL"
	// AllowMessageTTL is a setting of a stream.
	AllowMessageTTL = "allow_msg_ttl"
)

// Lifetime returns the age at which a stream with [AllowMessageTTL] deletes a message, given the value of its
// [HeaderTTL]. A maxAge of 0 is no limit.
func Lifetime(header string, maxAge time.Duration) time.Duration {
	if strings.EqualFold(header, "never") {
		return math.MaxInt64
	}
	ttl, err := time.ParseDuration(header)
	if seconds, _ := strconv.ParseInt(header, 10, 32); err != nil { // a larger number is clamped
		ttl = time.Duration(seconds) * time.Second
	}
	if ttl = ttl.Truncate(time.Second); ttl > 0 && (maxAge == 0 || ttl < maxAge) {
		return ttl
	}
	return maxAge
}
