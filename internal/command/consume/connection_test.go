package consume

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// twice is an application that accepts messages that start with "good", and fails the others. It answers each success
// again, after the next request has arrived on the connection. It ignores "Connection: close".
type twice struct {
	// first and second are the headers of its answers. ID stands for the request's id.
	first, second string
}

const echo = requestID + ": ID\r\n"

func (a twice) answer(conn net.Conn) {
	defer conn.Close()
	late := ""
	for in := bufio.NewReader(conn); ; {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(r.Body)
		text := func(status int, headers string) string {
			headers = strings.ReplaceAll(headers, "ID", r.Header.Get(requestID))
			return fmt.Sprintf("HTTP/1.1 %d Status\r\nContent-Length: 0\r\n%s\r\n", status, headers)
		}
		_, _ = io.WriteString(conn, late)
		time.Sleep(10 * time.Millisecond) // the work
		late = ""
		status := http.StatusInternalServerError
		if strings.HasPrefix(string(body), "good") {
			status, late = http.StatusOK, text(http.StatusOK, a.second)
		}
		_, _ = io.WriteString(conn, text(status, a.first))
	}
}

func (a twice) serve(f *fixture) {
	listener, err := new(net.ListenConfig).Listen(f.t.Context(), "tcp", f.address)
	testkit.Must(f.t, err)
	f.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go a.answer(conn)
		}
	}()
}

func TestSecondAnswerAcksNoOtherMessage(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	var bad []string
	for _, n := range numbers(0, 5) {
		f.publish("good"+n, "bad"+n)
		bad = append(bad, "bad"+n)
	}
	twice{echo, echo}.serve(f)
	f.start("--workers", "1")
	f.untilMetric("acked_total", 5)
	f.untilDead(bad...)
	f.stop()
}

// proxy returns the URL of a proxy that keeps its connection to the application, and closes those of its clients. A
// stray answer is then the first on its connection. Like many gateways, it copies X-Request-Id into each answer.
func (f *fixture) proxy() string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: f.address})
	proxy.Transport = new(http.Transport) // any test server's Close empties the default one
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("X-Request-Id", r.Request.Header.Get("X-Request-Id"))
		r.Header.Set("Connection", "close")
		return nil
	}
	server := httptest.NewServer(proxy)
	f.t.Cleanup(server.Close)
	return server.URL
}

func TestSecondAnswerBehindAProxyEndsNoOtherMessage(t *testing.T) {
	t.Parallel()
	for name, second := range map[string]string{
		"without an id": "", "with the earlier id": echo, "that parks": "Redeliver-Outcome: park\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachBroker(t, func(t *testing.T, on broker) {
				f := newFixture(t, on, spec{retries: 0})
				twice{echo, second}.serve(f)
				f.publish("good")
				f.start("--workers", "1", "--url", f.proxy())
				f.untilMetric("acked_total", 1)
				f.publish("bad")
				f.until("both messages have ended", func() bool {
					return f.metric("acked_total")+len(f.dead())+len(f.parked()) >= 2
				})
				if acked, parked := f.metric("acked_total"), f.parked(); acked != 1 || len(parked) > 0 {
					t.Fatalf("%d messages were acked and %q parked, and the application accepted 1", acked, parked)
				}
				f.untilLog(requestID) // the stray answer has arrived
				f.untilDead("bad")
				f.stop()
			})
		})
	}
}

// counting counts the connections that it accepts.
type counting struct {
	net.Listener
	accepted atomic.Int64
}

func (l *counting) Accept() (net.Conn, error) {
	l.accepted.Add(1)
	return l.Listener.Accept()
}

func TestConnectionsAreReusedWithoutTheID(t *testing.T) {
	t.Parallel()
	const messages = 500
	f := newFixture(t, onRedis, spec{})
	f.publish(numbers(0, messages)...)
	plain, err := new(net.ListenConfig).Listen(t.Context(), "tcp", f.address)
	testkit.Must(t, err)
	listener := &counting{Listener: plain}
	f.serveOn(listener, withoutID)
	f.start()
	f.untilMetric("acked_total", messages)
	f.stop()
	if n := listener.accepted.Load(); n > messages/5 {
		t.Errorf("%d connections", n)
	}
}
