package nats_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/url"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Before version 1.54, nats.go panics on this header, in every consumer and at every delivery.
func TestMalformedHeaderCrashesNoConsumer(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	server, err := url.Parse(o.server.URL())
	testkit.Must(t, err)
	conn, err := net.Dial("tcp", server.Host)
	testkit.Must(t, err)
	defer conn.Close()
	_, err = bufio.NewReader(conn).ReadString('\n') // the greeting
	testkit.Must(t, err)
	const header = "NATS/1.0 5\r\n\r\n"
	password, _ := server.User.Password()
	_, err = fmt.Fprintf(conn, "CONNECT {\"headers\":true,\"user\":%q,\"pass\":%q}\r\nHPUB %s %d %d\r\n%s{}\r\n",
		server.User.Username(), password, o.doc.WorkQueue.JetStream.Subjects[0], len(header), len(header)+2, header)
	testkit.Must(t, err)
	c := o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 1 })
}
