package dev

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: resolveToLoopback}
	commandtest.Main(m)
}

const (
	lookedUp = "DNS lookup"
	// unknownHost is the only name that does not resolve.
	unknownHost = "not-started"
)

// resolveToLoopback is the only DNS server of the tests and the command. It prints each lookup, and answers 127.0.0.1.
func resolveToLoopback(context.Context, string, string) (net.Conn, error) {
	fmt.Fprintln(os.Stderr, lookedUp)
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		query := make([]byte, 512)
		_, _ = server.Read(query)
		const name = 2 + 12 // after the length and the header
		reply := query[2 : name+slices.Index(query[name:], 0)+5]
		copy(reply[2:], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0})
		if strings.Contains(string(reply), unknownHost) {
			reply[3] |= 3 // NXDOMAIN
		} else if wantsIPv4 := reply[len(reply)-3] == 1; wantsIPv4 {
			reply[7] = 1
			reply = append(reply, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
		}
		_, _ = server.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
	}()
	return client, nil
}

type spec interface {
	Manifest() (topology.Manifest, error)
}

// fixture is an empty broker, and a shell that reaches it.
type fixture struct {
	*commandtest.Shell
	// address is where "dev up" connects, and env has it.
	address string
	env     []string
}

func newFixture(t *testing.T, address, password string, env ...string) *fixture {
	t.Helper()
	f := &fixture{commandtest.New(t, password), address, env}
	f.SetEnv(env...)
	return f
}

func retryOnce() topology.RetryPolicy {
	return topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}
}

func (f *fixture) save(file string, s spec) {
	f.T.Helper()
	m, err := s.Manifest()
	f.Must(err)
	f.Write(file, m.Encode())
}

// up checks that "dev up" makes verify pass, and that a second run creates nothing.
func (f *fixture) up(files string, texts ...string) {
	f.T.Helper()
	f.Run("dev up "+files, 0, append(texts, "created ")...)
	f.Run("verify "+files, 0)
	f.Run("dev up -o json "+files, 0, `"created": []`)
}

// works follows three messages through the library's publisher and consumer: one succeeds, one succeeds at its retry,
// and one is dead-lettered.
func (f *fixture) works(file, publishFlags string) {
	f.T.Helper()
	good, flaky, bad := `"good-`+file+`"`, `"flaky-`+file+`"`, `"bad-`+file+`"`
	f.Write("bodies", []byte(good+"\n"+flaky+"\n"+bad))
	if out := f.Run("publish --jsonl bodies "+file+" "+publishFlags, 0); strings.Count(out, "published ") != 3 {
		f.T.Fatal(out)
	}
	f.Run("dev up "+file, 0) // it must keep the messages
	var mu sync.Mutex
	calls := map[string]int{}
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body)
		body := string(raw)
		mu.Lock()
		defer mu.Unlock()
		if calls[body]++; body == bad || body == flaky && calls[body] == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer app.Close()
	consumer := f.Command("consume " + file + " --url " + app.URL)
	consumer.Stderr = f.T.Output()
	f.Must(consumer.Start())
	defer func() {
		_ = consumer.Process.Kill()
		_ = consumer.Wait()
	}()
	testkit.WaitFor(f.T, func() (bool, string) {
		mu.Lock()
		defer mu.Unlock()
		return len(calls) == 3 && calls[good] == 1 && calls[flaky] == 2 && calls[bad] == 2, fmt.Sprint(calls)
	})
	testkit.WaitFor(f.T, func() (bool, string) {
		out, _ := f.Command("dlq inspect -o json " + file).CombinedOutput()
		return strings.Contains(string(out), "bad-"+file), string(out)
	})
}
