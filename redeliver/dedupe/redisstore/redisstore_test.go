package redisstore_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe/redisstore"
)

// With these variables, the test binary claims a message and keeps it until its standard input ends.
const envURL, envID = "REDELIVER_TEST_CHILD_URL", "REDELIVER_TEST_CHILD_ID"

// aclRules are those in the package's documentation.
const aclRules = "~redeliver:dedupe:* +eval +evalsha +get +set +del"

func TestMain(m *testing.M) {
	testtier.OnServers()
	if os.Getenv(envURL) == "" {
		os.Exit(m.Run())
	}
	options, err := redis.ParseURL(os.Getenv(envURL))
	if err != nil {
		panic(err)
	}
	store, err := redisstore.New(redis.NewClient(options))
	if err != nil {
		panic(err)
	}
	deliver(context.Background(), store, time.Second, os.Getenv(envID), func() {
		fmt.Println("handling")
		_, _ = io.Copy(io.Discard, os.Stdin)
	})
}

// deliver passes a message through a guard to a handler that succeeds.
func deliver(
	ctx context.Context, store dedupe.Store, lease time.Duration, id string, work func(),
) redeliver.OutcomeKind {
	guard, err := dedupe.New(dedupe.Config{
		Store: store, Group: "billing", Lease: lease, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return guard(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		work()
		return redeliver.Ack()
	})).Handle(ctx, &redeliver.Message{Topic: "orders", ID: id}).Kind()
}

// connect returns a store whose user has the documented permissions.
func connect(t *testing.T, server *redistest.Server) *redisstore.Store {
	t.Helper()
	url, err := server.SetUser(t.Context(), "guard", aclRules)
	testkit.Must(t, err)
	options, err := redis.ParseURL(url)
	testkit.Must(t, err)
	client := redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	store, err := redisstore.New(client)
	testkit.Must(t, err)
	return store
}

func TestNilClientIsRefused(t *testing.T) {
	t.Parallel()
	for _, client := range []redis.UniversalClient{nil, (*redis.Client)(nil), (*redis.ClusterClient)(nil)} {
		if _, err := redisstore.New(client); err == nil || !strings.Contains(err.Error(), "client is nil") {
			t.Errorf("%T: error %v", client, err)
		}
	}
}

func TestStores(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, store dedupe.Store) {
		t.Helper()
		ctx := t.Context()
		claim := func(key, owner string, lease time.Duration, want dedupe.State) {
			t.Helper()
			if got, err := store.Claim(ctx, key, owner, lease); got != want || err != nil {
				t.Fatalf("%s claims %s: got %d and %v, want %d", owner, key, got, err, want)
			}
		}
		claim("k", "a", time.Hour, dedupe.Claimed)
		claim("k", "a", time.Hour, dedupe.Claimed)
		claim("other", "done", time.Hour, dedupe.Claimed)
		claim("other", "b", time.Hour, dedupe.Busy)
		testkit.Must(t, store.Release(ctx, "k", "b"))
		claim("k", "b", time.Hour, dedupe.Busy)
		testkit.Must(t, store.Release(ctx, "k", "a"))
		claim("k", "b", time.Hour, dedupe.Claimed)
		testkit.Must(t, store.Complete(ctx, "k", time.Hour))
		testkit.Must(t, store.Release(ctx, "k", "b"))
		claim("k", "b", time.Hour, dedupe.Done)

		testkit.Must(t, store.Complete(ctx, "forgotten", time.Millisecond))
		claim("expired", "a", time.Hour, dedupe.Claimed)
		claim("expired", "a", time.Millisecond, dedupe.Claimed) // a renewal sets the lease
		time.Sleep(10 * time.Millisecond)
		claim("forgotten", "b", time.Hour, dedupe.Claimed)
		claim("expired", "b", time.Hour, dedupe.Claimed)
	}
	check(t, new(dedupe.MemoryStore))
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		check(t, connect(t, redistest.New(t, opts)))
	})
}

func TestConcurrentDuplicates(t *testing.T) {
	t.Parallel()
	store := connect(t, redistest.New(t, redistest.Options{}))
	calls := make([]atomic.Int32, 200)
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for i := range calls {
				kind := deliver(t.Context(), store, time.Hour, strconv.Itoa(i), func() { calls[i].Add(1) })
				if n := calls[i].Load(); kind != redeliver.OutcomeAck || n != 1 {
					t.Errorf("message %d: got %s after %d calls, want an ack after 1", i, kind, n)
				}
			}
		})
	}
	workers.Wait()
}

func TestKillReleasesTheClaim(t *testing.T) {
	t.Parallel()
	server := redistest.New(t, redistest.Options{})
	store := connect(t, server)
	var survivors sync.WaitGroup
	defer survivors.Wait()
	for i := range testtier.Size(3, 200) {
		id := strconv.Itoa(i)
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env, cmd.Stderr = append(os.Environ(), envURL+"="+server.URL(), envID+"="+id), os.Stderr
		_, err := cmd.StdinPipe()
		testkit.Must(t, err)
		out, err := cmd.StdoutPipe()
		testkit.Must(t, err)
		testkit.Must(t, cmd.Start())
		_, err = bufio.NewReader(out).ReadString('\n')
		testkit.Must(t, err)
		testkit.Must(t, cmd.Process.Kill())
		_ = cmd.Wait()
		survivors.Go(func() {
			calls := 0
			for range 2 {
				kind := deliver(t.Context(), store, time.Hour, id, func() { calls++ })
				if kind != redeliver.OutcomeAck || calls != 1 {
					t.Errorf("message %s: got %s after %d calls, want an ack after 1", id, kind, calls)
				}
			}
		})
	}
}

// watchedStore signals each request that fails.
type watchedStore struct {
	*redisstore.Store
	failed chan struct{}
}

func (s watchedStore) Claim(ctx context.Context, key, owner string, lease time.Duration) (dedupe.State, error) {
	state, err := s.Store.Claim(ctx, key, owner, lease)
	return state, s.signal(err)
}

func (s watchedStore) Complete(ctx context.Context, key string, remember time.Duration) error {
	return s.signal(s.Store.Complete(ctx, key, remember))
}

func (s watchedStore) signal(err error) error {
	if err != nil {
		select {
		case s.failed <- struct{}{}:
		default:
		}
	}
	return err
}

func TestKilledServerDelaysTheAck(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"before the handler", "in the handler"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			server := redistest.New(t, redistest.Options{})
			store := watchedStore{connect(t, server), make(chan struct{})}
			var calls atomic.Int32
			work := func() {
				if calls.Add(1) == 1 && when == "in the handler" {
					server.Kill()
				}
			}
			if when == "before the handler" {
				server.Kill()
			}
			result := make(chan redeliver.OutcomeKind, 1)
			go func() { result <- deliver(t.Context(), store, time.Hour, "1", work) }()
			for range 3 {
				select {
				case <-store.failed:
				case kind := <-result:
					t.Fatalf("got %s while the server is down", kind)
				}
			}
			testkit.Must(t, server.Restart(t.Context()))
			first, second := <-result, deliver(t.Context(), store, time.Hour, "1", work)
			if first != redeliver.OutcomeAck || second != redeliver.OutcomeAck || calls.Load() != 1 {
				t.Errorf("got %s and %s after %d calls, want two acks after 1", first, second, calls.Load())
			}
		})
	}
}
