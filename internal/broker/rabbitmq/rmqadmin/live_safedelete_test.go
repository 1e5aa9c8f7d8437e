package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var bothTypes = []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}

// withAMQP configures exact depths.
func withAMQP(t *testing.T, b *rmqtest.Broker) func(*Config) {
	t.Helper()
	u, err := url.Parse(b.AMQPURL("/"))
	testkit.Must(t, err)
	return func(cfg *Config) { cfg.AMQPEndpoints = []string{"amqp://" + u.Host} }
}

// withoutAMQP restricts a client to the management API.
func withoutAMQP(c *Client) {
	c.discovery.hasSearched, c.discovery.unavailableReason = true, "there is none in this test"
}

// keepsDeadLetters returns the arguments of a queue that keeps unroutable dead letters.
func keepsDeadLetters(target string) topology.Arguments {
	return topology.Arguments{
		rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: target,
		rmqtopology.ArgDeadLetterStrategy: "at-least-once", rmqtopology.ArgOverflow: "reject-publish",
	}
}

// eachWay runs a test without AMQP, with discovered AMQP, and with configured AMQP endpoints, each in its own vhost.
func eachWay(t *testing.T, test func(t *testing.T, c *Client, b *rmqtest.Broker, vhost string)) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for name, change := range map[string]func(*Config){"statistics": nil, "found": nil, "amqp": withAMQP(t, b)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, b, vhost := live(t, change)
			if name == "statistics" {
				withoutAMQP(c)
			}
			test(t, c, b, vhost)
		})
	}
}

func exists(t *testing.T, c *Client, vhost, queue string) bool {
	t.Helper()
	_, err := c.Queue(t.Context(), vhost, queue)
	if err != nil && !errors.Is(err, ErrNotFound) {
		t.Fatal(err)
	}
	return err == nil
}

func wantBindings(t *testing.T, c *Client, vhost, queue string, want ...rmqtopology.Binding) {
	t.Helper()
	got, err := c.QueueBindings(t.Context(), vhost, queue)
	testkit.Must(t, err)
	if !slices.EqualFunc(got, want, sameBinding) {
		t.Errorf("bindings of %q\n got %+v\nwant %+v", queue, got, want)
	}
}

// wantRefused checks that nothing was deleted because of exactly these queues.
func wantRefused(t *testing.T, result SafeDeleteResult, err error, queues ...string) *NotEmptyError {
	t.Helper()
	var e *NotEmptyError
	if !errors.As(err, &e) {
		t.Fatalf("not refused: %+v, %v", result, err)
	}
	var got []string
	for _, d := range e.Depths {
		got = append(got, d.Queue)
	}
	if !slices.Equal(got, queues) || len(result.Deleted) != 0 {
		t.Errorf("refused because of %v (want %v), deleted %v", got, queues, result.Deleted)
	}
	return e
}

func TestLiveSafeDeleteEmpty(t *testing.T) {
	eachWay(t, func(t *testing.T, c *Client, _ *rmqtest.Broker, vhost string) {
		makeExchange(t, c, vhost, "own", "direct")
		makeExchange(t, c, vhost, "foreign", "topic")
		makeQueue(t, c, vhost, "classic", rmqtopology.Classic, nil)
		makeQueue(t, c, vhost, "quorum", rmqtopology.Quorum, nil)
		makeQueue(t, c, vhost, "kept", rmqtopology.Quorum, nil)
		own1, own2 := bindingTo("own", "classic", "k"), bindingTo("own", "quorum", "k")
		foreign := bindingTo("foreign", "classic", "a.#")
		foreign.Arguments = topology.Arguments{"x": int64(5)}
		keptOwn := bindingTo("own", "kept", "k")
		bind(t, c, vhost, own1, own2, foreign, keptOwn)
		result, err := c.SafeDelete(t.Context(), SafeDelete{
			VHost: vhost, Queues: []string{"quorum", "classic", "gone before"}, AlsoEmpty: []string{"kept", "gone too"},
			RefuseDeadLetterTarget: true,
			OwnBindings:            []rmqtopology.Binding{own1, own2, keptOwn, bindingTo("own", "classic", "never made")},
		})
		testkit.Must(t, err)
		if !slices.Equal(result.Deleted, []string{"quorum", "classic", "gone before"}) {
			t.Errorf("deleted %v", result.Deleted)
		}
		if want := []rmqtopology.Binding{own2, foreign, own1}; !slices.EqualFunc(result.Bindings, want, sameBinding) {
			t.Errorf("bindings\n got %+v\nwant %+v", result.Bindings, want)
		}
		if exists(t, c, vhost, "classic") || exists(t, c, vhost, "quorum") || !exists(t, c, vhost, "kept") {
			t.Error("the wrong queues are left")
		}
		wantBindings(t, c, vhost, "kept") // unbound as requested, because nothing was refused
	})
}

// TestLiveSafeDeleteJustPublished: the statistics do not know the message yet.
func TestLiveSafeDeleteJustPublished(t *testing.T) { eachWay(t, deleteJustPublished) }

// TestLiveSafeDeleteAtDefaultIntervals: a broker with default settings counts every 5 s.
func TestLiveSafeDeleteAtDefaultIntervals(t *testing.T) {
	testtier.Full(t) // it waits for the broker's default statistics
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{DefaultStatistics: true})
	for name, change := range map[string]func(*Config){"statistics": nil, "amqp": withAMQP(t, b)} {
		c := liveClient(t, b, change)
		if name == "statistics" {
			withoutAMQP(c)
		}
		for what, test := range map[string]func(*testing.T, *Client, *rmqtest.Broker, string){"published": deleteJustPublished, "unacknowledged": deleteUnacknowledged} {
			t.Run(name+", "+what, func(t *testing.T) {
				t.Parallel()
				test(t, c, b, rmqtest.VHost(t, b))
			})
		}
	}
}

func deleteJustPublished(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
	for _, kind := range bothTypes {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			exchange, queue := "x-"+string(kind), "q-"+string(kind)
			makeExchange(t, c, vhost, exchange, "direct")
			makeQueue(t, c, vhost, queue, kind, nil)
			own, foreign := bindingTo(exchange, queue, "own"), bindingTo(exchange, queue, "foreign")
			bind(t, c, vhost, own, foreign)
			waitKnown(t, c, vhost, queue)
			rmqtest.Publish(t, b, vhost, exchange, "own", amqp091.Publishing{Body: []byte("precious")})
			result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{queue}, OwnBindings: []rmqtopology.Binding{own}})
			e := wantRefused(t, result, err, queue)
			if d := e.Depths[0]; d.Total != 1 || d.Ready != 1 || !d.Known || !d.Exists {
				t.Errorf("depth %+v", d)
			}
			wantBindings(t, c, vhost, queue, foreign, own)
			if got := rmqtest.Drain(t, b, vhost, queue); len(got) != 1 {
				t.Errorf("%d messages are left", len(got))
			}
			// The queue was just drained. Stale counts of 1 must not cause a refusal.
			result, err = c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{queue}, OwnBindings: []rmqtopology.Binding{own}})
			if err != nil || len(result.Deleted) != 1 {
				t.Errorf("after draining: %+v, %v", result, err)
			}
		})
	}
}

// waitKnown waits until the statistics know the queue, so that they can be wrong about it.
func waitKnown(t *testing.T, c *Client, vhost, queue string) {
	t.Helper()
	testkit.WaitFor(t, func() (bool, string) {
		q, err := c.Queue(t.Context(), vhost, queue)
		testkit.Must(t, err)
		return q.Messages != nil, "the statistics do not know the queue"
	})
}

// TestLiveSafeDeleteUnacknowledged: a consumer took the message as soon as it was there.
func TestLiveSafeDeleteUnacknowledged(t *testing.T) { eachWay(t, deleteUnacknowledged) }

func deleteUnacknowledged(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
	for _, kind := range bothTypes {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			queue := "q-" + string(kind)
			makeQueue(t, c, vhost, queue, kind, nil)
			ch := rmqtest.Channel(t, b, vhost)
			deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
			testkit.Must(t, err)
			waitKnown(t, c, vhost, queue)
			rmqtest.Publish(t, b, vhost, "", queue, amqp091.Publishing{})
			<-deliveries
			result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{queue}})
			e := wantRefused(t, result, err, queue)
			if d := e.Depths[0]; d.Total != 1 || d.Unacknowledged != 1 {
				t.Errorf("depth %+v", d)
			}
			if !strings.Contains(err.Error(), "1 message (0 ready, 1 unacknowledged)") {
				t.Error(err)
			}
		})
	}
}

// TestLiveSafeDeleteWaitingToBeDeadLettered: at-least-once without a target keeps a message that only the total shows.
func TestLiveSafeDeleteWaitingToBeDeadLettered(t *testing.T) {
	eachWay(t, func(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
		makeExchange(t, c, vhost, "dlx", "direct")
		makeQueue(t, c, vhost, "q", rmqtopology.Quorum, topology.Arguments{
			rmqtopology.ArgDeadLetterExchange: "dlx", rmqtopology.ArgDeadLetterKey: "nowhere",
			rmqtopology.ArgDeadLetterStrategy: "at-least-once", rmqtopology.ArgOverflow: "reject-publish",
		})
		rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})
		ch := rmqtest.Channel(t, b, vhost)
		d, ok, err := ch.Get("q", false)
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		testkit.Must(t, d.Reject(false))
		testkit.WaitFor(t, func() (bool, string) {
			depths, err := c.Depths(t.Context(), vhost, []string{"q"})
			testkit.Must(t, err)
			d := depths[0]
			return d.Total == 1 && d.Ready == 0 && d.Unacknowledged == 0, fmt.Sprintf("%+v", d)
		})
		result, err := c.SafeDelete(t.Context(), SafeDelete{
			VHost: vhost, Queues: []string{"q"}, RefuseDeadLetterTarget: true,
		})
		_ = wantRefused(t, result, err, "q")
		if !strings.Contains(err.Error(), "1 waiting to be dead-lettered") {
			t.Error(err)
		}
	})
}

func TestLiveSafeDeleteAlsoEmpty(t *testing.T) {
	eachWay(t, func(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
		makeExchange(t, c, vhost, "e", "direct")
		makeQueue(t, c, vhost, "work", rmqtopology.Quorum, nil)
		makeQueue(t, c, vhost, "hold", rmqtopology.Quorum, topology.Arguments{rmqtopology.ArgMessageTTL: int64(3_600_000)})
		own := bindingTo("e", "work", "k")
		bind(t, c, vhost, own)
		rmqtest.Publish(t, b, vhost, "", "hold", amqp091.Publishing{})
		result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"work"}, AlsoEmpty: []string{"hold"}, OwnBindings: []rmqtopology.Binding{own}})
		_ = wantRefused(t, result, err, "hold")
		wantBindings(t, c, vhost, "work", own)
	})
}

func TestLiveSafeDeleteNonEmpty(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeExchange(t, c, vhost, "e", "direct")
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
	makeQueue(t, c, vhost, "source", rmqtopology.Classic, topology.Arguments{rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "q"})
	own := bindingTo("e", "q", "k")
	bind(t, c, vhost, own)
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})

	forbidCountWaits(t, c)
	result, err := c.SafeDelete(t.Context(), SafeDelete{
		VHost: vhost, Queues: []string{"q"}, OwnBindings: []rmqtopology.Binding{own}, RefuseDeadLetterTarget: true,
		DeleteNonEmpty: true,
	})
	testkit.Must(t, err)
	if !slices.EqualFunc(result.Bindings, []rmqtopology.Binding{own}, sameBinding) || exists(t, c, vhost, "q") {
		t.Errorf("%+v", result)
	}
}

func TestLiveSafeDeletePointedAt(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	makeExchange(t, c, vhost, "e", "direct")
	makeQueue(t, c, vhost, "dlq", rmqtopology.Quorum, nil)
	makeQueue(t, c, vhost, "work", rmqtopology.Quorum, topology.Arguments{rmqtopology.ArgDeadLetterExchange: "e", rmqtopology.ArgDeadLetterKey: "dlq"})
	own := bindingTo("e", "dlq", "dlq")
	bind(t, c, vhost, own)
	request := SafeDelete{
		VHost: vhost, Queues: []string{"dlq"}, OwnBindings: []rmqtopology.Binding{own}, RefuseDeadLetterTarget: true,
	}
	result, err := c.SafeDelete(t.Context(), request)
	var e *DeadLetterTargetError
	if !errors.As(err, &e) || e.Queue != "dlq" || !slices.Equal(e.Sources, []string{"work"}) || len(result.Deleted) != 0 {
		t.Fatalf("%+v, %v", result, err)
	}
	wantBindings(t, c, vhost, "dlq", own)
	request.Queues = []string{"work", "dlq"}
	result, err = c.SafeDelete(t.Context(), request)
	if err != nil || len(result.Deleted) != 2 {
		t.Errorf("both at once: %+v, %v", result, err)
	}
}

// TestLiveFreshQueue: a quorum queue has no counts until the broker next takes statistics. If that happens at once, the
// test tries another queue.
func TestLiveFreshQueue(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	made := 0
	fresh := func() string {
		made++
		name := fmt.Sprintf("q%d", made)
		makeQueue(t, c, vhost, name, rmqtopology.Quorum, nil)
		return name
	}
	var queue string
	testkit.WaitFor(t, func() (bool, string) {
		queue = fresh()
		now, err := c.Depths(t.Context(), vhost, []string{queue, "none"})
		testkit.Must(t, err)
		return reflect.DeepEqual(now, []Depth{{Queue: queue, Exists: true}, {Queue: "none", Known: true}}), fmt.Sprintf("at once: %+v", now)
	})
	waitKnown(t, c, vhost, queue)
	waited, err := c.Depths(t.Context(), vhost, []string{queue, "none"})
	if want := []Depth{{Queue: queue, Exists: true, Known: true}, {Queue: "none", Known: true}}; err != nil || !reflect.DeepEqual(waited, want) {
		t.Fatalf("after waiting: %+v, %v", waited, err)
	}
	withoutAMQP(c)
	c.newCountTimeout = 0
	testkit.WaitFor(t, func() (bool, string) {
		queue = fresh()
		result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{queue}})
		if err == nil {
			return false, "the broker had counts of each new queue"
		}
		if e := wantRefused(t, result, err, queue); e.Depths[0].Known || !strings.Contains(err.Error(), "no count") {
			t.Error(err)
		}
		return true, ""
	})
}

func TestLiveSafeDeleteRestoresAfterCancellation(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	withoutAMQP(c)
	makeExchange(t, c, vhost, "e", "direct")
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
	own := bindingTo("e", "q", "k")
	bind(t, c, vhost, own)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	waits := 0
	beforeCountWait(c, func(waiting context.Context) {
		waits++
		wantBindings(t, c, vhost, "q")
		cancel()
		if waiting.Err() == nil {
			t.Error("the cancellation does not end the wait")
		}
	})

	request := SafeDelete{VHost: vhost, Queues: []string{"q"}, OwnBindings: []rmqtopology.Binding{own}}
	_, err := c.SafeDelete(ctx, request)
	if !errors.Is(err, context.Canceled) || waits != 1 {
		t.Errorf("after %d waits: %v", waits, err)
	}
	wantBindings(t, c, vhost, "q", own)
}

func TestLiveSafeDeleteSaysWhatItCouldNotRestore(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	withoutAMQP(c)
	makeExchange(t, c, vhost, "kept", "direct")
	makeExchange(t, c, vhost, "lost", "direct")
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
	kept, lost := bindingTo("kept", "q", "k"), bindingTo("lost", "q", "k")
	bind(t, c, vhost, kept, lost)
	waitKnown(t, c, vhost, "q")
	done := make(chan error, 1)
	go func() {
		_, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}, OwnBindings: []rmqtopology.Binding{kept, lost}})
		done <- err
	}()
	testkit.WaitFor(t, func() (bool, string) {
		bindings, err := c.QueueBindings(t.Context(), vhost, "q")
		testkit.Must(t, err)
		return len(bindings) == 0, "the bindings are still there"
	})
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})
	testkit.Must(t, c.DeleteExchange(t.Context(), vhost, "lost"))
	err := <-done
	var refusal *NotEmptyError
	var e *RestoreError
	if !errors.As(err, &refusal) || !errors.As(err, &e) || len(e.Missing) != 1 || !sameBinding(e.Missing[0], lost) || !errors.Is(err, ErrNotFound) {
		t.Fatal(err)
	}
	wantBindings(t, c, vhost, "q", kept)
}

func TestLiveSafeDeleteExclusive(t *testing.T) {
	eachWay(t, func(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
		_, err := rmqtest.Channel(t, b, vhost).QueueDeclare("q", false, false, true, false, nil)
		testkit.Must(t, err)
		result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}})
		if err == nil || len(result.Deleted) != 0 || !strings.Contains(err.Error(), "exclusive to another connection") {
			t.Errorf("%+v, %v", result, err)
		}
	})
}

// TestLiveClassicQueuesAreDeletedIfEmpty: a message that comes in after the counting.
func TestLiveClassicQueuesAreDeletedIfEmpty(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, nil)
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})
	d := &deletion{c: c, req: SafeDelete{VHost: vhost, Queues: []string{"q"}}}
	err := d.delete(t.Context(), map[string]count{"q": {kind: rmqtopology.Classic}})
	if e := wantRefused(t, d.result, err, "q"); e.Depths[0].Ready != 1 {
		t.Error(err)
	}
}
