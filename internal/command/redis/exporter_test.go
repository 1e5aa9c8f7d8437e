package redis_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestBacklog(t *testing.T) {
	each(t, func(f *fixture) {
		add := func(from, to int) {
			f.do("eval", "for i = ARGV[1], ARGV[2] do redis.call('XADD', KEYS[1], i, 'payload', 'x') end return 1",
				1, "orders", from, to)
		}
		wait := func(from, to int, idle int64) {
			args := []any{"xclaim", "orders", "redeliver", redistopology.WaitingPrefix + "-1", 0}
			for id := from; id <= to; id++ {
				args = append(args, id)
			}
			f.do(append(args, "idle", idle, "justid")...)
		}
		e := f.Listen("orders.json")
		add(1, 150)
		f.do("xreadgroup", "group", "redeliver", "worker", "streams", "orders", ">")
		wait(1, 150, 0)
		e.AwaitBacklog("orders", 1, 150)
		for _, due := range []int{7, 150} {
			wait(1, due, redistopology.MaxDelay.Milliseconds())
			e.AwaitBacklog("orders", due, 150)
		}

		add(151, 11000)
		f.do("xdel", "orders", 200)
		e.Await("/backlog/orders", `^503 .*allow \+xrange`)
		f.operator("+xrange", f.m)
		f.Listen("orders.json").AwaitBacklog("orders", 10150, 10150)
	})
}
