package kafkaapi

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// minimumLifetime ends the avoidance of brokers that are behind, because a cluster that is recreated at the same
// addresses counts its metadata from zero.
const minimumLifetime = 5 * time.Minute

// freshness keeps reads away from a broker that has not caught up with its cluster's metadata. A broker that returns
// from a partition is listed again as soon as it reaches the controller, but it may answer with old topics and configs
// for seconds longer.
//
// The client starts each connection with an ApiVersions request, and a KRaft broker's answer has the offset of the last
// metadata record that it has applied. The client does not expose that answer, so freshness reads it from the
// connection. It sends no request of its own.
type freshness struct {
	mu sync.Mutex
	// offsets has the last known metadata offset of each address.
	offsets map[string]int64
	// minimum is the offset that a broker needs, until expiry.
	minimum int64
	expiry  time.Time
}

// options returns opts with a dialer that wraps the one that a client with base and opts would use.
func (f *freshness) options(base, opts []kgo.Opt) ([]kgo.Opt, error) {
	client, err := NewClient(slices.Concat(base, opts)...)
	if err != nil {
		return nil, fmt.Errorf("the options for Kafka are invalid: %w", err)
	}
	defer client.Close()
	dial, _ := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	return append(slices.Clone(opts), kgo.DialTLSConfig(nil), // dial makes the TLS connection
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &freshConn{Conn: conn, freshness: f, address: address}, nil
		})), nil
}

// requireNewest makes the highest offset that a broker has shown so far the minimum.
func (f *freshness) requireNewest() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, offset := range f.offsets {
		f.minimum = max(f.minimum, offset)
	}
	f.expiry = time.Now().Add(minimumLifetime)
}

func (f *freshness) record(address string, versions *kmsg.ApiVersionsResponse) {
	isKRaft := slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "metadata.version"
	})
	if isKRaft && versions.FinalizedFeaturesEpoch >= 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.offsets[address] = versions.FinalizedFeaturesEpoch
	}
}

func (f *freshness) isBehind(address string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	offset, isKnown := f.offsets[address]
	return isKnown && offset < f.minimum && time.Now().Before(f.expiry)
}

// freshConn is a connection to a broker. The client writes each request in one call, and nothing else before it has
// read the answer to the first.
type freshConn struct {
	net.Conn
	freshness *freshness
	address   string
	// hasGreeted is true after the handshake, whose version and answer the other fields hold.
	hasGreeted atomic.Bool
	version    int16
	answer     []byte
	// isLoggingIn is true while the last request is a step of a login.
	isLoggingIn atomic.Bool
}

// Write refuses a read of metadata while the broker is behind. The client then closes the connection, and tries the
// next broker. If it needs this broker, the next handshake shows whether it has caught up.
func (c *freshConn) Write(request []byte) (int, error) {
	var header struct {
		Size    int32
		Key     kmsg.Key
		Version int16
	}
	_, _ = binary.Decode(request, binary.BigEndian, &header) // only a raw SASL token can be shorter
	c.isLoggingIn.Store(header.Key == kmsg.SASLAuthenticate)
	switch header.Key {
	case kmsg.ApiVersions:
		if !c.hasGreeted.Load() {
			c.version = header.Version
			return c.Conn.Write(request)
		}
	case kmsg.Metadata, kmsg.DescribeConfigs, kmsg.FindCoordinator, kmsg.ListOffsets:
		if c.freshness.isBehind(c.address) {
			return 0, textError{
				"broker " + c.address + " has not caught up with its cluster; try again, or check its network", errTryAgain,
			}
		}
	default:
	}
	c.hasGreeted.Store(true)
	return c.Conn.Write(request)
}

// Read makes a throttled login a retriable error. Amazon MSK gives it the code of a wrong password, which would fail
// whichever request needs the connection.
func (c *freshConn) Read(b []byte) (int, error) {
	const sizeBytes, headerBytes = 4, 8
	n, err := c.Conn.Read(b)
	if c.isLoggingIn.Load() && bytes.Contains(b[:n], []byte("Too many connects")) {
		return 0, errThrottled
	}
	if c.hasGreeted.Load() {
		return n, err
	}
	c.answer = append(c.answer, b[:n]...)
	if len(c.answer) >= headerBytes && len(c.answer)-sizeBytes >= int(binary.BigEndian.Uint32(c.answer)) {
		// A broker that refuses the version answers in another format, and the client asks again.
		versions := kmsg.ApiVersionsResponse{Version: c.version}
		if versions.ReadFrom(c.answer[headerBytes:]) == nil && versions.ErrorCode == 0 {
			c.freshness.record(c.address, &versions)
			c.hasGreeted.Store(true)
		}
		c.answer = nil
	}
	return n, err
}
