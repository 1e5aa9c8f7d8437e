package sidecar

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	emptyRequest = "POST / HTTP/1.1\r\nHost: app\r\nContent-Length: 0\r\n"
	// says replaces echo with the id of the latest request.
	echo      = requestID + ": ID\r\n"
	noContent = "HTTP/1.1 204 No Content\r\n" + echo + "\r\n"
)

// pipes returns a client whose connections are served by these functions in turn. Each gets a connection whose first
// request has been read up to its body. The connection stays open until the client closes it.
func pipes(t *testing.T, servers ...func(net.Conn)) *client {
	t.Helper()
	c := &client{dial: func(context.Context) (net.Conn, error) {
		if len(servers) == 0 {
			return nil, errors.New("refused")
		}
		near, end := net.Pipe()
		far := &serverConn{Conn: end}
		serve := servers[0]
		servers = servers[1:]
		go func() {
			readHead(far)
			serve(far)
		}()
		return near, nil
	}, reuse: true}
	t.Cleanup(func() { time.Sleep(2 * idleTimeout) })
	return c
}

// serverConn has the latest request, or an empty one.
type serverConn struct {
	net.Conn
	request http.Request
}

// readHead returns false if the connection has ended. A read from a pipe gets one write, which is the head.
func readHead(conn net.Conn) bool {
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err == nil {
		conn.(*serverConn).request = *r
	}
	return err == nil
}

func says(text string) func(net.Conn) {
	return func(conn net.Conn) {
		id := conn.(*serverConn).request.Header.Get(requestID)
		_, _ = io.WriteString(conn, strings.ReplaceAll(text, echo, requestID+": "+id+"\r\n"))
	}
}

func wantStatus(t *testing.T, c *client, body string, want int) {
	t.Helper()
	r, connected, err := c.do(t.Context(), []byte(emptyRequest), []byte(body))
	if r.status != want || !connected || err != nil {
		t.Fatalf("got status %d, connected %t and %v, want %d", r.status, connected, err, want)
	}
}

func TestConnectionIsReusedOnlyAfterACompleteResponse(t *testing.T) {
	t.Parallel()
	const ok = "HTTP/1.1 200 OK\r\n" + echo
	for name, c := range map[string]struct {
		text   string
		status int
		reused bool
	}{
		"no content": {noContent, 204, true},
		"a length":   {ok + "Content-Length: 2\r\n\r\nok", 200, true},
		"chunks":     {ok + "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nA: b\r\n\r\n", 200, true},
		"hints":      {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\n\r\n" + noContent, 204, true},
		"an upgrade": {"HTTP/1.1 101 Switching Protocols\r\n" + echo + "\r\n", 101, false},
		"close":      {ok + "Connection: close\r\nContent-Length: 0\r\n\r\n", 200, false},
		"HTTP/1.0":   {"HTTP/1.0 200 OK\r\n" + echo + "Content-Length: 0\r\n\r\n", 200, false},
		"no id":      {"HTTP/1.1 204 No Content\r\n\r\n", 204, false},
		"another id": {"HTTP/1.1 204 No Content\r\n" + requestID + ": 1\r\n\r\n", 204, false},
		"a failure":  {"HTTP/1.1 500 Oops\r\n" + echo + "Content-Length: 0\r\n\r\n", 500, false},
		"a retry":    {ok + "Redeliver-Outcome: retry\r\nContent-Length: 0\r\n\r\n", 200, false},
		"two":        {noContent + noContent, 204, false},
		"a long one": {ok + "Content-Length: 999999\r\n\r\n" + strings.Repeat("x", maxResponse), 200, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				client := pipes(t, func(conn net.Conn) {
					says(c.text)(conn)
					readHead(conn)
					says("HTTP/1.1 201 Reused\r\n" + echo + "Content-Length: 0\r\n\r\n")(conn)
				}, says("HTTP/1.1 202 New\r\nContent-Length: 0\r\n\r\n"))
				wantStatus(t, client, "", c.status)
				wantStatus(t, client, "", map[bool]int{true: 201, false: 202}[c.reused])
			})
		})
	}
}

// No answer counts, and reuse pauses.
func TestAnswerWithoutItsIDDoesNotCountOnAReusedConnection(t *testing.T) {
	t.Parallel()
	s := valid(t)
	for name, text := range map[string]string{
		"a success":  "HTTP/1.1 204 No Content\r\n\r\n",
		"another id": "HTTP/1.1 204 No Content\r\n" + requestID + ": 1\r\n\r\n",
		"a failure":  "HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n",
		"a reject":   "HTTP/1.1 204 No Content\r\nRedeliver-Outcome: reject\r\n\r\n",
		"not HTTP":   "hello\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := pipes(t, func(conn net.Conn) {
					says(noContent)(conn)
					readHead(conn)
					says(text)(conn)
				}, answersEach("201"), answersEach("202"), answersEach("203"))
				wantStatus(t, c, "", 204)
				if r, connected, err := c.do(t.Context(), []byte(emptyRequest), nil); !connected ||
					err == nil && s.trust(r, s.outcome(r), false) == decided {
					t.Errorf("got status %d, connected %t and %v", r.status, connected, err)
				}
				wantStatus(t, c, "", 201)
				wantStatus(t, c, "", 202)
				time.Sleep(reusePause + time.Second)
				wantStatus(t, c, "", 203)
				wantStatus(t, c, "", 203)
			})
		})
	}
}

func answersEach(status string) func(net.Conn) {
	return func(conn net.Conn) {
		for more := true; more; more = readHead(conn) {
			says("HTTP/1.1 " + status + " OK\r\n" + echo + "Content-Length: 0\r\n\r\n")(conn)
		}
	}
}

// The server is asked to close each connection, and may do so first.
func TestClientWithoutReuse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		closing := func(text string) func(net.Conn) {
			return func(conn net.Conn) {
				asked, begun := conn.(*serverConn).request.Close, time.Now()
				says(text)(conn)
				if more := readHead(conn); !asked || more || time.Since(begun) != closeTimeout {
					t.Errorf("asked to close: %t; reused: %t, after %s", asked, more, time.Since(begun))
				}
			}
		}
		c := pipes(t, closing("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"), closing(noContent), closing(noContent))
		c.reuse = false
		for _, status := range []int{200, 204, 204} {
			wantStatus(t, c, "", status)
		}
	})
}

// The next request must neither fail, nor take an answer that was sent before it.
func TestIdleConnectionEnds(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*testing.T, net.Conn){
		"the server closes it": func(_ *testing.T, conn net.Conn) { _ = conn.Close() },
		"a stray answer":       func(_ *testing.T, conn net.Conn) { says(noContent)(conn) },
		"a write fails":        func(*testing.T, net.Conn) {},
		"it expires": func(t *testing.T, conn net.Conn) {
			t.Helper()
			begun := time.Now()
			if _, err := conn.Read(make([]byte, 1)); err == nil || time.Since(begun) != idleTimeout {
				t.Errorf("got %v after %s", err, time.Since(begun))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var first net.Conn
				c := pipes(t, func(conn net.Conn) {
					first = conn
					says(noContent)(conn)
				}, says("HTTP/1.1 500 New\r\nContent-Length: 0\r\n\r\n"))
				wantStatus(t, c, "", 204)
				if name == "a write fails" {
					_ = c.free[0].SetWriteDeadline(time.Now())
				}
				meanwhile(t, first)
				synctest.Wait()
				wantStatus(t, c, "", 500)
			})
		})
	}
}

func TestSlowAnswerOutlastsTheIdleTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := pipes(t, func(conn net.Conn) {
			for range 2 {
				time.Sleep(3 * idleTimeout)
				says(noContent)(conn)
				readHead(conn)
			}
		})
		wantStatus(t, c, "", 204)
		wantStatus(t, c, "", 204)
	})
}

func TestAnswerBeforeTheBodyIsRead(t *testing.T) {
	t.Parallel()
	tooLarge := says("HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
	synctest.Test(t, func(t *testing.T) {
		c := pipes(t, tooLarge, func(conn net.Conn) {
			tooLarge(conn)
			_ = conn.Close()
		}, says(noContent))
		begun := time.Now()
		wantStatus(t, c, "unread", 413)
		wantStatus(t, c, "unread", 413)
		wantStatus(t, c, "", 204)
		if took := time.Since(begun); took > 0 {
			t.Errorf("the answers took %s", took)
		}
	})
}

func TestSuccessNeedsTheWholeBody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := pipes(t, says("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"))
		if _, connected, err := client.do(t.Context(), []byte(emptyRequest), []byte("unread")); !connected || err == nil {
			t.Errorf("got connected %t and %v", connected, err)
		}
	})
}

// A request that was sent is never sent again by the client, and ends with its context at the latest.
func TestRequestWithoutAValidAnswer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		serve func(net.Conn)
		body  []byte
		took  time.Duration
	}{
		"closed":         {serve: func(conn net.Conn) { _ = conn.Close() }},
		"not HTTP":       {serve: says("hello\r\n\r\n")},
		"long headers":   {serve: says("HTTP/1.1 200 OK\r\nA: " + strings.Repeat("x", maxResponse) + "\r\n\r\n")},
		"endless hints":  {serve: says(strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", maxResponse))},
		"silent":         {serve: func(net.Conn) {}, took: time.Minute},
		"an unread body": {serve: func(net.Conn) {}, body: []byte("unread"), took: time.Minute},
		"half a body":    {serve: says("HTTP/1.1 200 OK\r\n" + echo + "Content-Length: 2\r\n\r\no"), took: time.Minute},
		"an open body":   {serve: says("HTTP/1.0 200 OK\r\n" + echo + "\r\no"), took: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				client := pipes(t, func(conn net.Conn) {
					says(noContent)(conn)
					readHead(conn)
					c.serve(conn)
				}, says(noContent))
				wantStatus(t, client, "", 204)
				begun := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, connected, err := client.do(ctx, []byte(emptyRequest), c.body)
				if err == nil || !connected || time.Since(begun) != c.took {
					t.Errorf("got %v and connected %t after %s", err, connected, time.Since(begun))
				}
				wantStatus(t, client, "", 204)
			})
		})
	}
}

// Each of many concurrent requests gets its own answer, while the server closes some connections.
func TestAnswersMatchTheirRequests(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(http.Handler) *httptest.Server{
		"http": httptest.NewServer, "https": httptest.NewTLSServer,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				w.Header().Set(requestID, r.Header.Get(requestID))
				if len(body)%7 == 0 {
					w.Header().Set("Connection", "close")
				}
				_, _ = io.WriteString(w, r.RequestURI+r.Header.Get("Redeliver-Message-Id")+" "+strconv.Itoa(len(body)))
			}))
			defer server.Close()
			s, err := newSidecar(t, func(c *Config) { c.URL = server.URL + "/a b?c" })
			if err != nil {
				t.Fatal(err)
			}
			defer s.app.client.closeIdle()
			if name == "https" {
				if _, connected, err := s.app.client.do(t.Context(), []byte(emptyRequest), nil); connected || err == nil {
					t.Fatal("an unknown certificate was accepted")
				}
				trusting := tls.Dialer{Config: server.Client().Transport.(*http.Transport).TLSClientConfig}
				s.app.client.dial = func(ctx context.Context) (net.Conn, error) {
					return trusting.DialContext(ctx, "tcp", s.app.url.Host)
				}
			}
			var workers sync.WaitGroup
			for worker := range 8 {
				workers.Go(func() {
					for i := worker; i < 200; i += 8 {
						m := &redeliver.Message{ID: strconv.Itoa(i), Body: make([]byte, 10*i*i)}
						r, _, err := s.app.client.do(t.Context(), s.head(m, time.Now()), m.Body)
						if want := "/a%20b?c" + m.ID + " " + strconv.Itoa(len(m.Body)); r.body != want || err != nil {
							t.Errorf("got %q and %v, want %q", r.body, err, want)
						}
					}
				})
			}
			workers.Wait()
		})
	}
}

func FuzzReadResponse(f *testing.F) {
	f.Add([]byte("HTTP/1.1 100 Continue\r\n\r\n" + noContent))
	f.Add([]byte("HTTP/1.1 500 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		limit := &io.LimitedReader{R: bytes.NewReader(text), N: maxResponse}
		in := bufio.NewReader(limit)
		r, reusable, err := readResponse(in, limit)
		if len(r.body) > maxResponse || reusable && (err != nil || r.status < 200 || in.Buffered() > 0) {
			t.Errorf("got status %d, %d bytes, reusable %t and %v", r.status, len(r.body), reusable, err)
		}
	})
}
