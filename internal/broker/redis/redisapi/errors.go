package redisapi

import (
	"errors"

	"github.com/redis/go-redis/v9"
)

// IsStarting reports whether Redis answered that it cannot serve yet, or no sentinel answered.
func IsStarting(err error) bool {
	return redis.IsLoadingError(err) || redis.IsMasterDownError(err) || redis.IsClusterDownError(err) ||
		redis.IsNoReplicasError(err) || errors.Is(err, errNoMaster) && !isReply(err)
}

func isReply(err error) bool { return errors.As(err, new(redis.Error)) }
