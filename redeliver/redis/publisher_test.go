package redis_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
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
		testkit.Must(t, p.Publish(t.Context(), all...))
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

// The server closes the connection of a client that exceeds one of its limits, perhaps before the client has sent all.
func TestOversizedMessageFailsAlone(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"proto-max-bulk-len", "client-query-buffer-limit"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			each(t, func(t *testing.T, o *topic) {
				o.do("config", "set", limit, "2mb")
				p, all := o.publisher(5*time.Second), make([]redeliver.Outgoing, 100)
				all[10].Body = make([]byte, 3<<19)
				for i, size := range []int{3 << 20, 17 << 20} {
					all[50].Body = make([]byte, size)
					err := p.Publish(t.Context(), all...)
					if e, _ := errors.AsType[*redeliver.PublishError](err); e == nil || len(e.Failed) != 1 ||
						!errors.Is(err, redeliver.ErrInvalidMessage) || errors.Is(err, redeliver.ErrUnconfirmed) {
						t.Errorf("%d bytes: %v", size, err)
					}
					if n := o.left(); n != 99*(i+1) {
						t.Errorf("%d bytes: %d messages are stored", size, n)
					}
				}
			})
		})
	}
}

// A connection that fails before the first command has sent no message, and says nothing about the password.
func TestFailuresToConnect(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	cfg, dropping := o.config(topology.AccessPublisher), newProxy(t, "")
	options, err := goredis.ParseURL(cfg.URL)
	testkit.Must(t, err)
	cfg.URL = strings.Replace(cfg.URL, o.server.Address(), dropping.Address(), 1)
	if _, err := redis.OpenPublisher(t.Context(), cfg); !errors.Is(err, redeliver.ErrUnreachable) ||
		strings.Contains(err.Error(), "password") {
		t.Errorf("after a dropped handshake: %v", err)
	}

	options.CredentialsProviderContext = func(context.Context) (string, string, error) { return "", "", errBoom }
	cfg.URL, cfg.Client = "", goredis.NewClient(options)
	defer cfg.Client.Close()
	if _, err := redis.OpenPublisher(t.Context(), cfg); !errors.Is(err, errBoom) {
		t.Errorf("after a failed callback: %v", err)
	}

	p := o.publisher(-1)
	o.server.Stop()
	if err := p.Publish(t.Context(), redeliver.Outgoing{}); !errors.Is(err, redeliver.ErrUnreachable) ||
		errors.Is(err, redeliver.ErrUnconfirmed) {
		t.Errorf("after a failed dial: %v", err)
	}
}

// waitingPublisher waits for replicas. It connects to url as the user of the role publisher.
func (o *topic) waitingPublisher(url string, replicas int, retryTimeout time.Duration) redeliver.Publisher {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	cfg.URL, cfg.WaitForReplicas, cfg.Publisher.RetryTimeout = cmp.Or(url, cfg.URL), replicas, retryTimeout
	p, err := redis.OpenPublisher(o.t.Context(), cfg)
	testkit.Must(o.t, err)
	o.t.Cleanup(func() { _ = p.Close() })
	return p
}

func (o *topic) allowWait() {
	o.do("acl", "setuser", o.user(topology.AccessPublisher), "+wait")
	o.do("acl", "save")
}

func TestWaitForReplicas(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		o := newTopic(t, opts, orders())
		cfg := o.config(topology.AccessPublisher)
		cfg.WaitForReplicas = 1
		_, err := redis.OpenPublisher(t.Context(), cfg)
		wantBindError(t, err, redeliver.ErrPermission, "+wait")
		o.allowWait()
		err = o.waitingPublisher("", 1, 3*time.Second).Publish(t.Context(), redeliver.Outgoing{})
		if !errors.Is(err, redeliver.ErrUnconfirmed) || !strings.Contains(err.Error(), "0 of 1 replicas") ||
			o.left() != 1 {
			t.Errorf("without a replica, %d copies are stored: %v", o.left(), err)
		}
		o.server.NewReplica(t, opts)
		testkit.Must(t, o.waitingPublisher("", 1, time.Minute).Publish(t.Context(), make([]redeliver.Outgoing, 1500)...))
	})
}

// SENTINEL FAILOVER promotes a replica while the old master still takes writes.
func TestSentinelFailoverLosesNothingThatEveryReplicaHas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		replicas, awaited int
		hasRole           bool
	}{{1, 0, false}, {2, 0, false}, {2, 0, true}, {1, 1, false}, {2, 1, false}, {2, 2, false}} {
		t.Run(fmt.Sprintf("%d of %d, +role %t", c.awaited, c.replicas, c.hasRole), func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, redistest.Options{}, orders())
			o.allowWait()
			if c.hasRole {
				o.allowRole()
			}
			promoted := o.server.NewReplica(t, redistest.Options{})
			for range c.replicas - 1 {
				o.server.NewReplica(t, redistest.Options{Args: []string{"--replica-priority", "0"}})
			}
			sentinel, failover := o.server.NewSentinel(t, "")
			if c.replicas > 1 {
				awaitPriorityZero(t, sentinel)
			}
			sentinels := newProxy(t, "").Address() + "," + sentinel // the first one drops the handshake
			p := o.waitingPublisher(o.sentinelURL(sentinels), c.awaited, time.Minute)
			confirmed := map[string]bool{}
			publish := func() {
				id := strconv.Itoa(len(confirmed))
				if err := p.Publish(t.Context(), redeliver.Outgoing{ID: id}); err != nil {
					t.Error(err)
				}
				confirmed[id] = true
			}
			var (
				publishing sync.WaitGroup
				switched   atomic.Bool
			)
			publishing.Go(func() {
				for publish(); !switched.Load(); publish() {
					time.Sleep(5 * time.Millisecond)
				}
			})
			failover()
			switched.Store(true)
			publishing.Wait()
			o.admin = promoted.Connect(t)
			total, stored := len(confirmed), o.stored(work)
			for _, m := range stored {
				delete(confirmed, m.ID)
			}
			t.Logf("%d of %d confirmed messages are lost; %d entries are stored", len(confirmed), total, len(stored))
			if (c.awaited == 0 || c.awaited == c.replicas) && len(confirmed) > 0 {
				t.Fail()
			}
		})
	}
}
