package redis_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func TestPublisher(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		p := o.publisher(time.Minute)
		all := make([]redeliver.Outgoing, 1500)
		for i := range all {
			all[i] = redeliver.Outgoing{ID: strconv.Itoa(i), Body: []byte{0, 255}, Headers: map[string]any{"n": i}}
		}
		must(t, p.Publish(t.Context(), all...))
		for want, m := range map[error]redeliver.Outgoing{
			redeliver.ErrUnsupportedDelay: {Delay: time.Second},
			redeliver.ErrInvalidMessage:   {OrderingKey: "a"},
		} {
			if err := p.Publish(t.Context(), m); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		stored := o.stored(work)
		for i, m := range stored {
			if len(stored) != len(all) || m.ID != all[i].ID || m.Headers["n"] != m.ID || string(m.Body) != "\x00\xff" {
				t.Fatalf("entry %d of %d is %+v", i, len(stored), m)
			}
		}
	})
}

func TestPublisherConfirmsOnlyWhatTheGroupGets(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		p := o.publisher(time.Nanosecond)
		refused := func(want error) {
			t.Helper()
			if err := p.Publish(t.Context(), redeliver.Outgoing{}); !errors.Is(err, want) || errors.Is(err, redeliver.ErrUnconfirmed) || len(o.stored(work)) > 0 {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		o.do("config", "set", "maxmemory", 1)
		refused(redeliver.ErrRefused)
		o.do("config", "set", "maxmemory", 0)
		o.do("xgroup", "destroy", work, group)
		refused(redeliver.ErrUnroutable)
		_, err := redis.OpenPublisher(t.Context(), o.config(topology.AccessPublisher))
		wantBindError(t, err, redeliver.ErrQueueNotFound, "no consumer group")
		o.do("del", work)
		refused(redeliver.ErrUnroutable)
		if o.do("exists", work).Val() != int64(0) {
			t.Error("the publisher has created the stream")
		}
	})
}
