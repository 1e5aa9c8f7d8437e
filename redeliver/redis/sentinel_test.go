package redis_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// sentinelPublisher gives the server a replica and a sentinel, and opens a publisher with default settings.
func (o *topic) sentinelPublisher(log *conformance.Log) (redeliver.Publisher, *redistest.Server) {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	replica := o.server.NewReplica(o.t, redistest.Options{})
	sentinel, _ := o.server.NewSentinel(o.t, "")
	cfg.URL = o.sentinelURL(sentinel)
	cfg.Publisher.Logger = slog.New(slog.NewTextHandler(log, nil))

	p, err := redis.OpenPublisher(o.t.Context(), cfg)
	testkit.Must(o.t, err)
	o.t.Cleanup(func() { _ = p.Close() })
	return p, replica
}

func TestPublishingOutlastsAReplica(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*redistest.Server) error{
		"killed": func(s *redistest.Server) error { s.Kill(); return nil },
		"frozen": (*redistest.Server).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, log := newTopic(t, redistest.Options{}, orders()), conformance.NewLog(t)
			o.allowWait()
			p, replica := o.sentinelPublisher(log)
			testkit.Must(t, leave(replica))

			// A publisher that waits for the replica each time would need minutes.
			const count = 200
			leftAt := time.Now()
			for range count {
				testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
			}
			if elapsed := time.Since(leftAt); elapsed > 15*time.Second || o.left() != count || log.String() != "" {
				t.Errorf("%d messages are stored after %s", o.left(), elapsed)
			}
		})
	}
}

func TestPublisherDoesNotWaitForAReplicaThatIsNeverPromoted(t *testing.T) {
	t.Parallel()
	for _, promotable := range []int{0, 1} {
		t.Run(fmt.Sprintf("beside %d", promotable), func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, redistest.Options{}, orders())
			o.allowWait()
			if promotable > 0 {
				o.allowRole()
				o.server.NewReplica(t, redistest.Options{})
			}
			backup := o.server.NewReplica(t, redistest.Options{Args: []string{"--replica-priority", "0"}})
			sentinel, _ := o.server.NewSentinel(t, "")
			awaitPriorityZero(t, sentinel)

			p := o.waitingPublisher(o.sentinelURL(sentinel), 0, time.Minute)
			before := o.countWaits()
			testkit.Must(t, backup.Freeze())
			const count = 3
			for range count {
				testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
			}

			// After a timeout, the publisher would probe for the silent replica with a further WAIT.
			if got, want := o.countWaits()-before, count*promotable; got != want {
				t.Errorf("the publisher sent WAIT %d times, want %d", got, want)
			}
		})
	}
}

func (o *topic) countWaits() (calls int) {
	_, stats, _ := strings.Cut(o.admin.Info(o.t.Context(), "commandstats").Val(), "cmdstat_wait:calls=")
	_, _ = fmt.Sscanf(stats, "%d", &calls) // 0 if there is none
	return calls
}

func (o *topic) allowRole() { o.do("acl", "setuser", o.user(topology.AccessPublisher), "+role") }

func (o *topic) sentinelURL(sentinels string) string {
	return fmt.Sprintf("redis+sentinel://%s:%s@%s/%s",
		o.user(topology.AccessPublisher), o.server.Password(), sentinels, redistest.MasterName)
}

// awaitPriorityZero waits until a sentinel knows that it must not promote one of the replicas.
func awaitPriorityZero(t *testing.T, address string) {
	t.Helper()
	sentinel := goredis.NewSentinelClient(&goredis.Options{Addr: address})
	defer sentinel.Close()

	testkit.WaitFor(t, func() (bool, string) {
		replicas, err := sentinel.Replicas(t.Context(), redistest.MasterName).Result()
		hasZero := func(replica map[string]string) bool { return replica["slave-priority"] == "0" }
		return slices.ContainsFunc(replicas, hasZero), fmt.Sprint(replicas, err)
	})
}

func TestPublisherWaitsForAReplicaThatReturns(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	o.allowWait()
	p, replica := o.sentinelPublisher(conformance.NewLog(t))
	testkit.Must(t, replica.Freeze())
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	testkit.Must(t, replica.Thaw())

	// While the replica is excused, the publisher sends WAIT only once a second.
	const count = 20
	returnedAt := time.Now()
	testkit.WaitFor(t, func() (bool, string) {
		before := o.countWaits()
		for range count {
			testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
		}
		return o.countWaits()-before >= count, "the publisher does not wait"
	})
	if elapsed := time.Since(returnedAt); elapsed > 15*time.Second {
		t.Errorf("the publisher waited again after %s", elapsed)
	}
}

func TestPublisherWithoutWaitIsToldOnce(t *testing.T) {
	t.Parallel()
	o, log := newTopic(t, redistest.Options{}, orders()), conformance.NewLog(t)
	p, _ := o.sentinelPublisher(log)

	for range 10 {
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	}
	if strings.Count(log.String(), "+wait") != 1 || o.left() != 10 {
		t.Errorf("%d messages are stored", o.left())
	}
}
