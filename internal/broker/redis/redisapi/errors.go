package redisapi

import (
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"
)

// IsStarting reports whether Redis answered that it cannot serve yet, or no sentinel answered.
func IsStarting(err error) bool {
	_, isReply := errors.AsType[redis.Error](err)
	return redis.IsLoadingError(err) || redis.IsMasterDownError(err) || redis.IsClusterDownError(err) ||
		isFromSentinels(err) && !isReply
}

// isFromSentinels reports whether no sentinel named a master.
func isFromSentinels(err error) bool {
	return err != nil && strings.Contains(err.Error(), "all sentinels")
}
