package consume

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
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
				listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", f.address)
				must(t, err)
				defer listener.Close()
				go func() {
					for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
						go answerTwice(conn, echo)
					}
				}()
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
