package amqp

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// flood tops up the messages on their way to a queue to so many, again and again, until the test calls stop, which returns their ids.
func (f *fates) flood(queue string, waiting int) (stop func() []string) {
	ended, result := make(chan struct{}), make(chan []string, 1)
	go func() {
		var sent []string
		pace := time.NewTicker(50 * time.Millisecond)
		defer pace.Stop()
		for {
			f.mu.Lock()
			told := len(f.told)
			f.mu.Unlock()
			for len(sent) < told+waiting {
				sent = append(sent, fmt.Sprintf("%07d", len(sent)))
				f.send("", queue, sent[len(sent)-1])
			}
			select {
			case <-pace.C:
			case <-f.t.Context().Done():
				return
			case <-ended:
				result <- sent
				return
			}
		}
	}()
	return func() []string { close(ended); return <-result }
}

// awaitLane waits until something is true of the lane to a queue.
func (f *fates) awaitLane(queue, what string, is func(*lane) bool) {
	f.t.Helper()
	testkit.WaitFor(f.t, func() (bool, string) {
		f.p.mu.Lock()
		defer f.p.mu.Unlock()
		l := f.p.lanes[[2]string{"", queue}]
		return l != nil && is(l), "waiting for " + what
	})
}

func (f *fates) awaitChannels(queue string, n int) {
	f.t.Helper()
	f.awaitLane(queue, fmt.Sprint(n, " channels"), func(l *lane) bool {
		return len(l.links) == n && len(l.retiredLinks) == 0
	})
}

// TestChannelsUnderLoad: a lane takes more channels while messages wait, and gives them back. Whatever ends the load,
// every message is told of once, and what was confirmed is there.
func TestChannelsUnderLoad(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"calm", "connection lost", "closed"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			b := rmqtest.Shared(t)
			vhost := rmqtest.VHost(t, b)
			declare(t, b, vhost, "orders", quorum)
			f := publish(t, Options{Dial: dialer(t, b, vhost), PerKey: true, Window: 5, Channels: 3})
			stop := f.flood("orders", 100)
			f.awaitChannels("orders", 3)
			possible := []error{nil}
			switch end {
			case "connection lost":
				possible = append(possible, ErrUnconfirmed, ErrNotConnected)
				conn, err := f.p.connection(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				conn.Abandon()
				f.awaitLane("orders", "3 channels of a new connection", func(l *lane) bool { return len(l.links) == 3 && l.links[0].conn != conn })
			case "closed":
				possible = append(possible, ErrClosed)
				_ = f.p.Close(t.Context()) // the messages tell what came of it
			}
			sent := stop()
			f.await(len(sent))
			f.want(sent, possible...)
			if end != "closed" {
				f.awaitChannels("orders", 1)
			}
			f.kept(drained(t, b, vhost, "orders"), sent)
		})
	}
}

// TestChannelLimit: a broker that has no channel to spare is asked for one once.
func TestChannelLimit(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	declare(t, b, vhost, "orders", quorum)
	f := publish(t, Options{Dial: dialerTo(t, withChannelLimit(t, b, vhost, 2)), PerKey: true, Window: 5, Channels: 20})
	stop := f.flood("orders", 200)
	f.awaitLane("orders", "one channel of a new connection", func(l *lane) bool {
		return l.p.maxChannels == 1 && len(l.links) == 1 && !l.links[0].conn.IsClosed()
	})
	sent := stop()
	f.await(len(sent))
	f.want(sent, nil, ErrUnconfirmed, ErrNotConnected)

	after := ids("after", 300)
	f.send("", "orders", after...)
	f.await(len(sent) + len(after))
	f.want(after, nil)
	f.kept(drained(t, b, vhost, "orders"), append(sent, after...))
}

// TestNoChannel: a message fails with the broker's reason if no channel can be opened.
func TestNoChannel(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	f := publish(t, Options{Dial: dialerTo(t, withChannelLimit(t, b, vhost, 0))})
	f.send("", "orders", "a")
	err := f.await(1)["a"]
	if !errors.Is(err, ErrNotConnected) || !strings.HasPrefix(err.Error(), "not connected to the broker: opening a channel at ") {
		t.Errorf("the message failed with %v", err)
	}
}

// withChannelLimit returns the URL of a new user that may open n channels.
func withChannelLimit(t *testing.T, b *rmqtest.Broker, vhost string, n int) string {
	t.Helper()
	user, pass := rmqtest.User(t, b, vhost, "", ".*", "")
	path := "/api/user-limits/" + url.PathEscape(user) + "/max-channels"
	if status, answer := rmqtest.Request(t, b, http.MethodPut, path, map[string]int{"value": n}); status >= http.StatusMultipleChoices {
		t.Fatalf("limiting the user's channels: %d %s", status, answer)
	}
	return b.AMQPURLAs(vhost, user, pass)
}

// TestMayWiden: a message waits in a lane of two channels, after the broker has decided on others.
func TestMayWiden(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		channels, channelMax, decided int
		took, waited                  time.Duration // those, and the message, until then
		links                         int
		want                          bool
	}{
		"a prompt window":             {5, 2047, DefaultWindow, ms, ms, 2, true},
		"less than a window":          {5, 2047, DefaultWindow - 1, ms, ms, 2, false},
		"a slow window":               {5, 2047, DefaultWindow, 2 * time.Second, ms, 1, false},
		"silence since it came":       {5, 2047, DefaultWindow, ms, -ms, 2, false},
		"all the channels it may":     {2, 2047, DefaultWindow, ms, ms, 2, false},
		"a connection of few of them": {5, 9, DefaultWindow, ms, ms, 2, false},
	} {
		now, p := time.Now(), NewPublisher(Options{Channels: c.channels})
		l := newLane(p, "")
		p.lanes[[2]string{}], l.links = l, []*link{{}, {}}
		l.queue.push(&pendingMessage{waitStart: now.Add(-c.waited)})
		l.recordConfirms(messageList{head: &pendingMessage{waitStart: now.Add(-c.took)}, n: c.decided}, now)
		if got := l.mayOpenExtraLink(c.channelMax); got != c.want || len(l.links) != c.links {
			t.Errorf("%s: %t with %d channels, want %t with %d", name, got, len(l.links), c.want, c.links)
		}
	}
}

// TestInOrder: what is decided waits for an older message on another channel, and keeps its verdict whatever ends that.
func TestInOrder(t *testing.T) {
	t.Parallel()
	begun := time.Now()
	for name, release := range map[string]func(*lane) []publishResult{
		"the older one is decided": func(l *lane) []publishResult { l.links[0].inFlight.pop(); return l.orderResults(nil) },
		"time passes":              func(l *lane) []publishResult { return l.expire(nil, begun) },
		"the publisher is closed":  func(l *lane) []publishResult { return l.failAll(nil, ErrClosed) },
	} {
		l := newLane(NewPublisher(Options{Channels: 2}), "")
		l.links = []*link{{lane: l}, {lane: l}}
		l.links[0].inFlight.push(&pendingMessage{waitStart: begun.Add(2), done: func(error) {}})
		var told []string
		decided := func(n int, err error) publishResult {
			return publishResult{
				waitStart: begun.Add(time.Duration(n)), err: err, done: func(err error) {
					told = append(told, fmt.Sprint(n, err == nil))
				},
			}
		}
		reportResults(l.orderResults([]publishResult{decided(4, ErrNacked)}))
		reportResults(l.orderResults([]publishResult{decided(1, nil), decided(3, nil)}))
		told = append(told, "then")
		reportResults(release(l))
		if want := []string{"1 true", "then", "3 true", "4 false"}; !slices.Equal(told, want) {
			t.Errorf("%s: told %q, want %q", name, told, want)
		}
	}
}
