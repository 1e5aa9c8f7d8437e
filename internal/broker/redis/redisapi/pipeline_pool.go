package redisapi

import (
	"reflect" //nolint:depguard // the field does not exist in every supported version of go-redis

	"github.com/redis/go-redis/v9"
)

// pipelinePoolSize points to the option that bounds a client's second pool. An older go-redis has neither that pool nor
// the option, so the result then has no effect.
func pipelinePoolSize(o *redis.Options) *int {
	if field := reflect.ValueOf(o).Elem().FieldByName("PipelinePoolSize"); field.IsValid() {
		return field.Addr().Interface().(*int)
	}
	return new(int)
}
