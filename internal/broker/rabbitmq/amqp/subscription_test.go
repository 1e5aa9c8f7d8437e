package amqp

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// subscribe consumes a queue on a connection of its own, which lasts waitTimeout at most.
func subscribe(t *testing.T, url, queue string) (*Conn, *Subscription) {
	t.Helper()
	conn, err := dialerTo(t, url)(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	context.AfterFunc(ctx, conn.Abandon)
	return conn, subscribeOn(t, conn, queue)
}

// subscribeOn consumes a queue, under its name, on a channel of its own.
func subscribeOn(t *testing.T, conn *Conn, queue string) *Subscription {
	t.Helper()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	s, err := conn.Consume(ch, queue, queue)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustNext(t *testing.T, s *Subscription) *amqp091.Delivery {
	t.Helper()
	d := s.Next()
	if d == nil {
		t.Fatal("the subscription has ended")
	}
	return d
}

// nested is a value inside so many arrays.
func nested(levels int, value any) any {
	for range levels {
		value = []any{value}
	}
	return value
}

// retyping writes the header "odd" as type 'L' where it is an 'l', which amqp091-go never does.
type retyping struct{ net.Conn }

func (c retyping) Write(p []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(p, []byte("\x03oddl"), []byte("\x03oddL")))
}

// TestOddHeaders: headers that a broker takes and amqp091-go cannot read are delivered, and their copy can come back.
func TestOddHeaders(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	long, wide := slices.Repeat([]any{int32(7)}, 9000), amqp091.Table{}
	for _, name := range ids("k", 9000) {
		wide[name] = true
	}
	for name, tt := range map[string]struct{ sent, want any }{
		"a long array": {long, long},
		"a wide table": {wide, wide},
		"deep":         {nested(MaxDepth, true), nested(MaxDepth, true)},
		"too deep":     {nested(MaxDepth+1, true), nested(MaxDepth, []byte("t\x01"))},
		"type L":       {int64(-7), int64(-7)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			vhost := rmqtest.VHost(t, b)
			declare(t, b, vhost, "orders", nil)
			bare, err := amqp091.DialConfig(b.AMQPURL(vhost), amqp091.Config{Dial: func(network, address string) (net.Conn, error) {
				conn, err := net.Dial(network, address)
				return retyping{conn}, err
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer bare.Close()
			ch, err := bare.Channel()
			if err == nil {
				err = ch.Publish("", "orders", false, false, amqp091.Publishing{MessageId: "odd", Headers: amqp091.Table{"odd": tt.sent}})
			}
			if err != nil {
				t.Fatal(err)
			}
			if rewritten := name == "type L" && rmqtest.HasVersion(b, "4.0"); !rewritten {
				refusedBare(t, b, vhost, "orders", amqp091.ErrSyntax)
			}

			_, s := subscribe(t, b.AMQPURL(vhost), "orders")
			d := mustNext(t, s)
			f := publish(t, Options{Dial: dialer(t, b, vhost)})
			f.sendMessage("", "nowhere", "returned", Copy(d, nil, nil))
			f.sendMessage("", "orders", "copy", Copy(d, nil, nil))
			f.await(2)
			f.want([]string{"returned"}, ErrUnroutable)
			f.want([]string{"copy"}, nil)
			for _, d := range []*amqp091.Delivery{d, mustNext(t, s)} {
				if !reflect.DeepEqual(d.Headers["odd"], tt.want) {
					t.Errorf("delivery %d has another header than was sent", d.DeliveryTag)
				}
			}
		})
	}
}

// TestBodies: of no frame, one and many, and around the size of the read buffer, to two consumers of one connection.
func TestBodies(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	var sent []amqp091.Publishing
	for _, size := range []int{
		0, 1, readBufferSize - frameOverhead, readBufferSize - frameOverhead + 1, 128<<10 - frameOverhead, 128 << 10,
		3 << 20, 0,
	} {
		body := make([]byte, size)
		_, _ = rand.Read(body)
		sent = append(sent, amqp091.Publishing{Body: body})
	}
	for _, queue := range []string{"one", "two"} {
		declare(t, b, vhost, queue, nil)
		rmqtest.Publish(t, b, vhost, "", queue, sent...)
	}
	conn, one := subscribe(t, b.AMQPURL(vhost), "one")
	for _, s := range []*Subscription{subscribeOn(t, conn, "two"), one} {
		for i, msg := range sent {
			if d := mustNext(t, s); d.RoutingKey != s.tag || !bytes.Equal(d.Body, msg.Body) {
				t.Errorf("message %d of %q is %d bytes for %q, and not what was sent", i, s.tag, len(d.Body), d.RoutingKey)
			}
		}
	}
}

// TestSubscriptionEnds: what was sent is received after a cancel, and not after the broker has taken it back.
func TestSubscriptionEnds(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	const sent = 100
	for name, tt := range map[string]struct {
		end  func(*Conn, *amqp091.Channel)
		want int
	}{
		"cancelled":            {func(_ *Conn, ch *amqp091.Channel) { _ = ch.Cancel("orders", false) }, sent},
		"queue deleted":        {func(_ *Conn, ch *amqp091.Channel) { _, _ = ch.QueueDelete("orders", false, false, false) }, sent},
		"closed":               {func(_ *Conn, ch *amqp091.Channel) { _ = ch.Close() }, 0},
		"cancelled and closed": {func(_ *Conn, ch *amqp091.Channel) { _, _ = ch.Cancel("orders", false), ch.Close() }, 0},
		"closed by the broker": {func(_ *Conn, ch *amqp091.Channel) { _ = ch.Ack(sent+1, false) }, 0},
		"connection lost":      {func(conn *Conn, _ *amqp091.Channel) { conn.Abandon() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			vhost := rmqtest.VHost(t, b)
			declare(t, b, vhost, "orders", nil)
			rmqtest.Publish(t, b, vhost, "", "orders", make([]amqp091.Publishing, sent)...)
			conn, s := subscribe(t, b.AMQPURL(vhost), "orders")
			testkit.WaitFor(t, func() (bool, string) {
				s.mu.Lock()
				defer s.mu.Unlock()
				return len(s.inbox) == sent, "deliveries are on their way"
			})
			closed := s.ch.NotifyClose(make(chan *amqp091.Error, 1))
			if tt.end(conn, s.ch); tt.want == 0 {
				t.Log("closed:", <-closed)
			}
			got := 0
			for d := range s.Chan() {
				if got++; d.DeliveryTag != uint64(got) {
					t.Fatalf("delivery %d has the tag %d", got, d.DeliveryTag)
				}
			}
			if got != tt.want || s.ch.IsClosed() != (tt.want == 0) {
				t.Errorf("%d deliveries, want %d; the channel is closed: %t", got, tt.want, s.ch.IsClosed())
			}
			if s.Next() != nil || conn.wire.subscriptions.find([]byte("orders")) != nil {
				t.Error("the subscription is still there")
			}
		})
	}
}

// TestDeliveriesAreSignsOfLife: a connection on which nothing comes but deliveries outlives its heartbeat timeout.
func TestDeliveriesAreSignsOfLife(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	declare(t, b, vhost, "orders", nil)
	conn, s := subscribe(t, b.AMQPURL(vhost)+"?heartbeat=5", "orders")
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	// The broker sends a first heartbeat anyway, after half of the timeout, and the library waits 1.5 timeouts from then.
	for begun := time.Now(); time.Since(begun) < 3*conn.Config.Heartbeat; <-pace.C {
		if err := s.ch.Publish("", "orders", false, false, amqp091.Publishing{}); err != nil {
			t.Fatal(err)
		}
		mustNext(t, s)
	}
}

// TestConsumerTags: a connection has a tag once, and a consumer that was refused keeps none.
func TestConsumerTags(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	declare(t, b, vhost, "one", nil)
	conn, s := subscribe(t, b.AMQPURL(vhost), "one")
	for _, tag := range []string{"one", ""} {
		if _, err := conn.Consume(s.ch, "one", tag); err == nil || s.ch.IsClosed() {
			t.Errorf("tag %q: %v, want it refused before the broker hears of it", tag, err)
		}
	}
	if _, err := conn.Consume(s.ch, "two", "two"); ReplyCode(err) != amqp091.NotFound {
		t.Errorf("consuming a queue that is not there: %v", err)
	}
	declare(t, b, vhost, "two", nil)
	subscribeOn(t, conn, "two")
}

func TestSuccessorGetsTheLaterDeliveriesOfBoth(t *testing.T) {
	t.Parallel()
	var previous, next Subscription
	previous.successor.Store(&next)

	previous.put(&amqp091.Delivery{DeliveryTag: 1})
	next.put(&amqp091.Delivery{DeliveryTag: 2})
	previous.put(&amqp091.Delivery{DeliveryTag: 3})

	if len(previous.inbox) != 1 || len(next.inbox) != 2 {
		t.Errorf("the subscriptions have %d and %d deliveries, want 1 and 2", len(previous.inbox), len(next.inbox))
	}
}
