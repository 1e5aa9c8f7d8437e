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
	"testing"
	"time"
)

// answerTwice accepts messages that start with "good", and fails the others. It repeats each success late: after the
// next request has arrived on the connection. It ignores "Connection: close".
func answerTwice(conn net.Conn, echo bool) {
	defer conn.Close()
	late := ""
	for in := bufio.NewReader(conn); ; {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(r.Body)
		headers := "Content-Length: 0\r\n"
		if echo {
			headers += "X-Request-Id: " + r.Header.Get("X-Request-Id") + "\r\n"
		}
		_, _ = io.WriteString(conn, late)
		time.Sleep(10 * time.Millisecond) // the work
		late = ""
		status := http.StatusInternalServerError
		if strings.HasPrefix(string(body), "good") {
			status, late = http.StatusOK, "HTTP/1.1 200 OK\r\n"+headers+"\r\n"
		}
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d Status\r\n%s\r\n", status, headers)
	}
}

func serveTwice(t *testing.T, address string, echo bool) net.Addr {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go answerTwice(conn, echo)
		}
	}()
	return listener.Addr()
}

func TestSecondAnswerAcksNoOtherMessage(t *testing.T) {
	t.Parallel()
	for name, echo := range map[string]bool{"without an id": false, "with the earlier id": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachBroker(t, func(t *testing.T, on broker) {
				f := newFixture(t, on, spec{retries: 1})
				var bad []string
				for _, n := range numbers(0, 5) {
					f.publish("good"+n, "good-too"+n, "bad"+n)
					bad = append(bad, "bad"+n)
				}
				serveTwice(t, f.address, echo)
				f.start("--workers", "1")
				f.until("all messages have ended", func() bool { return f.metric("acked_total")+len(f.dead()) >= 15 })
				if n := f.metric("acked_total"); n != 10 {
					t.Fatalf("%d messages were acked, and the application accepted 10", n)
				}
				f.untilDead(bad...)
				f.stop()
			})
		})
	}
}

// The proxy keeps its connection to the application, so the stray answer is the first on a new one to the proxy.
func TestSecondAnswerBehindAProxyAcksNoOtherMessage(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	application := &url.URL{Scheme: "http", Host: serveTwice(t, "127.0.0.1:0", true).String()}
	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(application))
	defer proxy.Close()
	f.publish("good")
	f.publish("bad") // a batch has no order
	f.start("--workers", "1", "--url", proxy.URL)
	f.until("both messages have ended", func() bool { return f.metric("acked_total")+len(f.dead()) >= 2 })
	if n := f.metric("acked_total"); n != 1 {
		t.Fatalf("%d messages were acked, and the application accepted 1", n)
	}
	f.untilLog("no longer reused")
	f.untilDead("bad")
	f.stop()
}

// The application echoes the id only on success. One request is repeated, and no attempt is lost or added.
func TestFailureWithoutTheIDIsRepeatedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	for _, body := range []string{"good1", "good2", "bad1", "good3", "good4", "bad2"} {
		f.publish(body)
	}
	f.serve(func(w http.ResponseWriter, r request) {
		if strings.HasPrefix(r.body, "bad") {
			w.Header().Del("X-Request-Id")
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	f.start("--workers", "1")
	f.untilDead("bad1", "bad2")
	f.untilMetric("acked_total", 4)
	f.stop()
	if strings.Count(f.log(), "no longer reused") != 1 || len(f.seen()) != 7 {
		t.Errorf("%d requests:\n%s", len(f.seen()), tail(f.log()))
	}
}
