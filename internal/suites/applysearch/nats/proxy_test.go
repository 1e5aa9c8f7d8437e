package nats_test

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// proxy stands between the provider and the server, and reports each write before the provider gets its answer.
type proxy struct {
	url     string
	written func()
}

// WatchWrites implements applysearch.WriteWatcher.
func (p *proxy) WatchWrites(written func()) { p.written = written }

func newProxy(t *testing.T, servers []string) *proxy {
	t.Helper()
	p := new(proxy)
	var urls []string
	for _, server := range servers {
		u, err := url.Parse(server)
		if err != nil {
			t.Fatal(err)
		}
		urls = append(urls, tcpproxy.New(t, u.Host, p.relay).Rewrite(server))
	}
	p.url = strings.Join(urls, ",")
	return p
}

// write matches the requests that change an object, and the first delete in each batch of moved messages.
var write = regexp.MustCompile(`^\$JS\.API\.((STREAM|CONSUMER)\.(CREATE|UPDATE|DELETE)\.|STREAM\.MSG\.DELETE\.\S+ ` +
	`\S+\.0$)`)

func (p *proxy) relay(client, server net.Conn) {
	var replies sync.Map
	go copyFrames(server, client, func(words []string, _ []byte) {
		if write.MatchString(words[1] + " " + words[2]) {
			replies.Store(words[2], true)
		}
	})
	copyFrames(client, server, func(words []string, payload []byte) {
		if _, ok := replies.LoadAndDelete(words[1]); ok && !bytes.Contains(payload, []byte(`"err_code"`)) {
			p.written()
		}
	})
}

// copyFrames copies the client protocol, and shows each message to see first.
func copyFrames(to, from net.Conn, see func(words []string, payload []byte)) {
	defer to.Close()
	for reader := bufio.NewReader(from); ; {
		line, err := reader.ReadString('\n')
		if err != nil {
			return
		}
		var payload []byte
		if words := strings.Fields(line); len(words) > 2 &&
			(strings.HasSuffix(words[0], "PUB") || strings.HasSuffix(words[0], "MSG")) {
			size, _ := strconv.Atoi(words[len(words)-1])
			payload = make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(reader, payload); err != nil {
				return
			}
			see(words, payload)
		}
		if _, err := to.Write(append([]byte(line), payload...)); err != nil {
			return
		}
	}
}
