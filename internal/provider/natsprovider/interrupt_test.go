package natsprovider_test

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// cutAt routes the provider through a proxy. The first request that contains the text calls before, and loses its
// connection instead of being sent.
func (w *workspace) cutAt(text string, before func()) {
	w.t.Helper()
	var once sync.Once
	relay := func(client, server net.Conn) {
		go io.Copy(client, server) //nolint:errcheck // it ends with the connection
		for buffer, cut := make([]byte, 1<<16), false; ; {
			n, err := client.Read(buffer)
			if bytes.Contains(buffer[:n], []byte(text)) {
				once.Do(func() { before(); cut = true })
			}
			if err != nil || cut {
				return
			}
			_, _ = server.Write(buffer[:n])
		}
	}
	target := strings.TrimPrefix(w.server.Address(), "nats://")
	w.Provider = tcpproxy.New(w.t, target, relay).Rewrite(w.Provider)
}

func TestDeleteSurvivesALostConnection(t *testing.T) {
	w := setup(t)
	w.cutAt("STREAM.DELETE.a", func() {})
	w.Configure(topic("a")).Apply()
	w.Apply("-destroy")
	w.holds(nil)
}

func TestDeleteReopensAfterALostConnection(t *testing.T) {
	w := setup(t)
	w.cutAt("STREAM.DELETE.a", func() { _, _ = w.js.Publish(t.Context(), "_redeliver.deleting.a", nil) })
	w.Configure(topic("a")).Apply()
	w.Run(false, "destroy", "-auto-approve").Says("received 1 message and was not deleted")
	w.publish("a")
}

func TestDomain(t *testing.T) {
	w := setup(t)
	hub, leaf := natstest.NewLeaf(t)
	w.server = hub
	w.connect().Provider = `nats = { url = "` + leaf.URL() + `", domain = "hub" }`
	w.Configure(dlq(), orders()).Apply().Says("$JS.hub.API.CONSUMER.MSG.NEXT.orders.orders-consumer")
	w.publish("orders-dlq")
	w.Configure(dlq(`name = "failed"`), orders()).Apply()
	w.PlanIsEmpty()
	w.holds(map[string]uint64{"orders": 0, "failed": 1})
	if got := w.manifests()[0].WorkQueue.JetStream.Domain; got != "hub" {
		t.Errorf("the manifest has the domain %q", got)
	}
}
