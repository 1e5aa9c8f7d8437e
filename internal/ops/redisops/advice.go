package redisops

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
)

// aclAdviceHook is a go-redis hook. It adds advice on permissions to the error of a command that an ACL refused.
type aclAdviceHook struct{}

func (aclAdviceHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (aclAdviceHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return redisapi.AdviseOperator(next(ctx, cmd)) }
}

func (aclAdviceHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		for _, cmd := range cmds {
			cmd.SetErr(redisapi.AdviseOperator(cmd.Err()))
		}
		return redisapi.AdviseOperator(err)
	}
}
