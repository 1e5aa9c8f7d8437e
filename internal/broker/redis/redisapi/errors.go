package redisapi

import (
	"strings"

	"github.com/redis/go-redis/v9"
)

// IsCredentials reports whether the server or a sentinel refused the login.
func IsCredentials(err error) bool {
	return redis.IsAuthError(err) || sentinelsSay(err, "NOAUTH") || sentinelsSay(err, "WRONGPASS")
}

// IsStarting reports whether Redis answered that it cannot serve yet, or no sentinel answered.
func IsStarting(err error) bool {
	return redis.IsLoadingError(err) || redis.IsMasterDownError(err) || redis.IsClusterDownError(err) ||
		sentinelsSay(err, "") && !IsCredentials(err) && !IsSentinelRefusal(err)
}

// IsSentinelRefusal reports whether the sentinels know no such master, or do not let the user ask for it.
func IsSentinelRefusal(err error) bool {
	return sentinelsSay(err, "NOPERM") || sentinelsSay(err, redis.Nil.Error())
}

// sentinelsSay reports whether all sentinels failed, with a text. Older versions of go-redis keep only the text.
func sentinelsSay(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), "all sentinels") && strings.Contains(err.Error(), text)
}
