package rmqadmin

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// connectionStart is the first frame of a broker in the named cluster.
func connectionStart(cluster string) []byte {
	long := func(text string) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)
	}
	properties := "\x0ccluster_nameS" + string(long(cluster))
	method := slices.Concat([]byte{0, 10, 0, 10, 0, 9}, long(properties), long("PLAIN AMQPLAIN"), long("en_US"))
	return slices.Concat([]byte{1, 0, 0}, long(string(method)), []byte{0xce})
}

// TestPasswordGoesOnlyToTheSameCluster: the management API is behind a tunnel, and another broker has the local AMQP port.
func TestPasswordGoesOnlyToTheSameCluster(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		management, amqp string
		sent             bool
	}{
		"same cluster":    {"production", "production", true},
		"another cluster": {"production", "laptop", false},
		"no names":        {"", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			port, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			testkit.Must(t, err)
			received := make(chan []byte)
			go func() {
				var all []byte
				for {
					conn, err := port.Accept()
					if err != nil {
						received <- all
						return
					}
					buffer := make([]byte, 4096)
					_, _ = io.ReadFull(conn, buffer[:8]) // the protocol header
					_, _ = conn.Write(connectionStart(test.amqp))
					n, _ := conn.Read(buffer)
					all = append(all, buffer[:n]...)
					_ = conn.Close()
				}
			}()
			c, _ := newClient(t, nil, "http://"+port.Addr().String())
			c.broker = &Broker{
				ClusterName: test.management, listeners: []listener{{Protocol: "amqp", Port: port.Addr().(*net.TCPAddr).Port}},
			}
			if exact, err := c.exactDepths(t.Context(), "/", []string{"q"}); exact != nil || err != nil {
				t.Errorf("%+v, %v", exact, err)
			}
			testkit.Must(t, port.Close())
			if sent := bytes.Contains(<-received, []byte(testPassword)); sent != test.sent {
				t.Errorf("password sent: %t, want %t (%s)", sent, test.sent, c.discovery.unavailableReason)
			}
		})
	}
}
