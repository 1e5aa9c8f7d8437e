package amqp

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// TestOutgrownHeaders: what a broker adds makes a message's headers larger than
// the frame size that was agreed on. A bare client loses its connection then.
func TestOutgrownHeaders(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for kind, again := range map[string]bool{"quorum": true, "classic": false} { // a classic queue adds nothing to a message that comes again
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			vhost := rmqtest.VHost(t, b)
			declare(t, b, vhost, "dead", quorum)
			declare(t, b, vhost, "orders", amqp091.Table{"x-queue-type": kind, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
			f := publish(t, Options{Dial: dialer(t, b, vhost)})
			f.sendMessage("", "orders", "large", filling(t, 128<<10))
			f.await(1)
			f.want([]string{"large"}, nil)

			taken := func(queue string, do func(d *amqp091.Delivery) error) {
				t.Helper()
				_, s := subscribe(t, b.AMQPURL(vhost), queue)
				d := mustNext(t, s)
				if err := errors.Join(s.ch.Cancel(queue, false), do(d)); err != nil {
					t.Errorf("queue %q: %v", queue, err)
				}
			}
			taken("orders", func(d *amqp091.Delivery) error { return d.Reject(true) })
			if again {
				refusedBare(t, b, vhost, "orders", amqp091.ErrFrameTooLarge)
			}
			taken("orders", func(d *amqp091.Delivery) error { return d.Reject(false) })
			refusedBare(t, b, vhost, "dead", amqp091.ErrFrameTooLarge)
			taken("dead", func(d *amqp091.Delivery) error {
				if fill, _ := d.Headers["fill"].(string); d.Headers["x-death"] == nil || len(fill) < 100<<10 {
					t.Errorf("headers are missing: %.200v", d.Headers)
				}
				f.sendMessage("", "orders", "copy", Copy(d, nil, nil))
				f.await(2)
				f.want([]string{"copy"}, nil) // without what the broker added it fits
				return d.Ack(false)
			})
		})
	}
}

// refusedBare wants a bare client to lose its connection over the one message of a queue.
func refusedBare(t *testing.T, b *rmqtest.Broker, vhost, queue string, why *amqp091.Error) {
	t.Helper()
	rmqtest.WaitDepth(t, b, vhost, queue, 1)
	if _, _, err := rmqtest.Channel(t, b, vhost).Get(queue, false); err == nil || !strings.Contains(err.Error(), why.Reason) {
		t.Fatalf("queue %q: a bare client says %v, want it to lose its connection with %q", queue, err, why.Reason)
	}
}

// TestFrameSizeOfTheBroker: messages are sent in frames that the broker takes, however many it has said it takes.
func TestFrameSizeOfTheBroker(t *testing.T) {
	t.Parallel()
	for _, frameMax := range []int{0, 512 << 10} {
		b := rmqtest.Dedicated(t, rmqtest.Options{Config: []string{fmt.Sprintf("frame_max = %d", frameMax)}})
		vhost := rmqtest.VHost(t, b)
		declare(t, b, vhost, "orders", quorum)
		conn, err := dialer(t, b, vhost)(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := conn.Config.FrameSize; got != frameMax {
			t.Errorf("frame_max is %d, and frames of %d are sent", frameMax, got)
		}
		f := publish(t, Options{Dial: dialer(t, b, vhost)})
		f.sendMessage("", "orders", "large", amqp091.Publishing{MessageId: "large", Body: make([]byte, 2<<20)})
		f.await(1)
		f.want([]string{"large"}, nil)
	}
}

// incoming is a socket that is only read.
type incoming struct {
	net.Conn
	from io.Reader
}

func (c incoming) Read(p []byte) (int, error) { return c.from.Read(p) }

// throughWire is what the consumer "c" gets of a stream, and what the library does, heartbeats aside.
func throughWire(t *testing.T, stream io.Reader) (taken []*amqp091.Delivery, passed []byte, err error) {
	t.Helper()
	w := newWire(incoming{from: stream})
	s, err := w.subscriptions.add(nil, "c")
	if err != nil {
		t.Fatal(err)
	}
	passed, err = io.ReadAll(w)
	return s.inbox, bytes.ReplaceAll(passed, encodeFrame(frameHeartbeat, 0, nil), nil), err
}

type wireCase struct {
	in, passed []byte
	bodies     []string
	err        error
}

func wireCases() map[string]wireCase {
	join := slices.Concat[[]byte]
	body := func(channel uint16, s string) []byte { return encodeFrame(frameBody, channel, []byte(s)) }
	untouched := func(in []byte) wireCase { return wireCase{in: in, passed: in} }
	tune := encodeFrame(frameMethod, 0, []byte{0, 10, 0, 30, 7, 255, 0, 2, 0, 0, 0, 60})
	cancel := encodeFrame(frameMethod, 1, []byte("\x00\x3c\x00\x1e\x01c\x01"))
	returned := encodeFrame(frameMethod, 1, []byte("\x00\x3c\x00\x32\x01\x38\x00\x00\x01k"))
	deliver, header := deliverFrame(1, "c"), headerFrame(1, 2, everyProperty())
	return map[string]wireCase{
		"handshake":        untouched(join(tune, tune)),
		"another version":  untouched([]byte("AMQP\x00\x00\x09\x01")),
		"HTTP":             untouched([]byte("HTTP/1.1 400 Bad Request\r\n\r\n")),
		"a few bytes":      untouched([]byte("x")),
		"nothing":          untouched(nil),
		"a huge frame":     untouched([]byte{1, 0, 0, 255, 255, 255, 255, 0, 10}),
		"another consumer": untouched(join(deliverFrame(1, "other"), headerFrame(1, uint64(len(deliver)), "\x00\x00"), body(1, string(deliver)))),

		"a delivery": {in: join(deliver, header, body(1, "ab"), cancel), bodies: []string{"ab"}, passed: cancel},
		"no body":    {in: join(deliver, headerFrame(1, 0, "\x00\x00"), cancel), bodies: []string{""}, passed: cancel},
		"channels take turns": {
			in:     join(deliver, deliverFrame(2, "c"), header, body(1, "a"), headerFrame(2, 1, "\x00\x00"), tune, body(2, "z"), body(1, ""), body(1, "b")),
			bodies: []string{"z", "ab"}, passed: tune,
		},
		"a return":              {in: join(returned, header, body(1, "ab"), cancel), passed: join(returned, headerFrame(1, 0, "\x00\x80\x01f"), cancel)},
		"cut short":             {in: join(deliver, header, body(1, "ab")[:framePrefixSize+2])},
		"a huge body announced": {in: join(deliver, headerFrame(1, 1<<63, "\x00\x00"), []byte{frameBody, 0, 1, 255, 255, 255, 255, 0})},

		"no header":         {in: join(deliver, body(1, "")), err: errUnexpectedFrame},
		"two headers":       {in: join(deliver, header, header), err: errUnexpectedFrame},
		"too much body":     {in: join(deliver, header, body(1, "abc")), err: errUnexpectedFrame},
		"too little body":   {in: join(deliver, header, body(1, "a"), deliver), err: errUnexpectedFrame},
		"no end":            {in: join(deliver[:len(deliver)-1], header), err: errMalformed},
		"half a method":     {in: encodeFrame(frameMethod, 1, deliver[framePrefixSize:framePrefixSize+9]), err: errMalformed},
		"a missing id":      {in: join(deliver, headerFrame(1, 0, "\x00\x80")), err: errMalformed},
		"a header's type Z": {in: join(deliver, headerFrame(1, 0, "\x20\x00"+longString("\x01kA"+longString("Z")))), err: errMalformed},
	}
}

func TestWire(t *testing.T) {
	t.Parallel()
	for name, tt := range wireCases() {
		taken, passed, err := throughWire(t, bytes.NewReader(tt.in))
		var bodies []string
		for _, d := range taken {
			bodies = append(bodies, string(d.Body))
		}
		if !errors.Is(err, tt.err) || !bytes.Equal(passed, tt.passed) || !slices.Equal(bodies, tt.bodies) {
			t.Errorf("%s: delivered %q, passed on %q, %v; want %q, %q, %v", name, bodies, passed, err, tt.bodies, tt.passed, tt.err)
		}
	}
}

// TestHeaderRoom: a frame may exceed frame_max by so much, and by no more.
func TestHeaderRoom(t *testing.T) {
	t.Parallel()
	header := headerFrame(1, 0, "\x20\x00"+longString("\x01kS"+longString(strings.Repeat("x", 4096+frameMaxTolerance))))
	for frameMax, want := range map[int]error{
		0: nil, len(header) - frameMaxTolerance: nil, len(header) - frameMaxTolerance - 1: errFrameTooLarge,
	} {
		w := newWire(incoming{from: bytes.NewReader(append(deliverFrame(1, "c"), header...))})
		w.frameMax.Store(int64(frameMax))
		if _, err := w.subscriptions.add(nil, "c"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(w); !errors.Is(err, want) {
			t.Errorf("frame_max %d: %v, want %v", frameMax, err, want)
		}
	}
}

// FuzzWire: how the network cuts a stream up makes no difference, and a delivery keeps nothing of the read buffer.
func FuzzWire(f *testing.F) {
	for _, tt := range wireCases() {
		f.Add(tt.in)
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		read := func(stream io.Reader) []byte {
			taken, passed, err := throughWire(t, stream)
			for _, d := range taken {
				passed = fmt.Append(passed, *d)
			}
			return fmt.Append(passed, err)
		}
		if whole, bytewise := read(bytes.NewReader(in)), read(iotest.OneByteReader(bytes.NewReader(in))); !bytes.Equal(whole, bytewise) {
			t.Errorf("at once:\n%q\nbyte by byte:\n%q", whole, bytewise)
		}
	})
}

// TestTLS: with a configuration, and with the URL's parameters.
func TestTLS(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	certified := httptest.NewTLSServer(nil) // for its certificate
	t.Cleanup(certified.Close)
	proxy, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Close() })
	go func() {
		for {
			in, err := proxy.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", b.Address())
			if err != nil {
				_ = in.Close()
				continue
			}
			go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
			go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
		}
	}()
	pool := x509.NewCertPool()
	pool.AddCert(certified.Certificate())
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	var unknown x509.UnknownAuthorityError
	var host x509.HostnameError
	for name, tt := range map[string]struct {
		query string
		tls   *tls.Config
		want  any // what the error is as; nil: none
	}{
		"configuration":    {"", &tls.Config{RootCAs: pool}, nil},
		"parameters":       {"cacertfile=" + url.QueryEscape(file), nil, nil},
		"the server name":  {"cacertfile=" + url.QueryEscape(file) + "&server_name_indication=other.test", nil, &host},
		"no authority":     {"", nil, &unknown},
		"not such a file":  {"cacertfile=/nowhere", nil, new(*os.PathError)},
		"a file with none": {"cacertfile=/dev/null", nil, new(error)},
	} {
		u, _ := url.Parse(b.AMQPURL(vhost))
		u.Scheme, u.Host, u.RawQuery = "amqps", proxy.Addr().String(), tt.query
		broker, err := NewBroker(Config{URL: u.String(), TLS: tt.tls, Name: t.Name()})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := broker.Dial(t.Context(), "")
		if conn != nil {
			_ = conn.Close(context.Background())
		}
		if (err == nil) != (tt.want == nil) || err != nil && !errors.As(err, tt.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
