package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// proxy stands between the provider and the brokers, and reports each write before the provider gets its answer.
type proxy struct {
	addresses []string
	// advertised replaces each broker's address in responses with the proxy's.
	advertised [][2][]byte
	written    atomic.Pointer[func()]
}

// WatchWrites implements applysearch.WriteWatcher.
func (p *proxy) WatchWrites(written func()) { p.written.Store(&written) }

func newProxy(t *testing.T, brokers string) *proxy {
	t.Helper()
	p := &proxy{}
	onWire := func(address string) []byte {
		at := netip.MustParseAddrPort(address)
		return binary.BigEndian.AppendUint32([]byte(at.Addr().String()), uint32(at.Port()))
	}
	for broker := range strings.SplitSeq(brokers, ",") {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		p.addresses = append(p.addresses, listener.Addr().String())
		p.advertised = append(p.advertised, [2][]byte{onWire(broker), onWire(listener.Addr().String())})
		go func() {
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				go p.serve(t.Context(), client, broker)
			}
		}()
	}
	return p
}

var writes = []kmsg.Key{
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.IncrementalAlterConfigs, kmsg.OffsetCommit,
}

func (p *proxy) serve(ctx context.Context, client net.Conn, broker string) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", broker)
	if err != nil {
		return
	}
	var writing sync.Map // by correlation id
	go func() {
		defer server.Close()
		relay(server, client, func(request []byte) []byte {
			if slices.Contains(writes, kmsg.Key(binary.BigEndian.Uint16(request[4:]))) {
				writing.Store(string(request[8:12]), true)
			}
			return request
		})
	}()
	relay(client, server, func(response []byte) []byte {
		if _, wrote := writing.LoadAndDelete(string(response[4:8])); wrote {
			(*p.written.Load())()
		}
		for _, address := range p.advertised {
			response = bytes.ReplaceAll(response, address[0], address[1])
		}
		return response
	})
}

// relay passes frames on, each with its size.
func relay(to io.Writer, from io.Reader, pass func([]byte) []byte) {
	for {
		var size [4]byte
		if _, err := io.ReadFull(from, size[:]); err != nil {
			return
		}
		frame := slices.Concat(size[:], make([]byte, binary.BigEndian.Uint32(size[:])))
		if _, err := io.ReadFull(from, frame[4:]); err != nil {
			return
		}
		if _, err := to.Write(pass(frame)); err != nil {
			return
		}
	}
}
