package rmqtest

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/http"
	"net/url"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// ConnectAMQP10 opens an idle connection of AMQP 1.0 until the test ends, and waits until the broker lists it. It needs
// RabbitMQ 4.
func ConnectAMQP10(t *testing.T, b *Broker, vhost string) {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", b.Address())
	testkit.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	const symbol, data, text, saslInit, open = "\xa3", "\xa0", "\xa1", "\x41", "\x10"
	sized := func(kind, value string) string {
		return kind + string([]byte{byte(len(value))}) + value //nolint:gosec // it is short
	}
	frame := func(kind, performative, first, second string) string {
		rest := "\x02" + kind + "\x00\x00\x00\x53" + performative + sized("\xc0", "\x02"+first+second)
		return string(binary.BigEndian.AppendUint32(nil, uint32(4+len(rest)))) + rest //nolint:gosec // it is short
	}
	_, err = conn.Write([]byte("AMQP\x03\x01\x00\x00" +
		frame("\x01", saslInit, sized(symbol, "PLAIN"), sized(data, "\x00"+b.Username()+"\x00"+b.Password())) +
		"AMQP\x00\x01\x00\x00" + frame("\x00", open, sized(text, "test"), sized(text, "vhost:"+vhost))))
	testkit.Must(t, err)
	testkit.WaitFor(t, func() (bool, string) {
		_, list := Request(t, b, http.MethodGet, "/api/vhosts/"+url.PathEscape(vhost)+"/connections?columns=protocol", nil)
		return bytes.Contains(list, []byte("AMQP 1")), string(list)
	})
}
