package fields

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A message that is on its way is no longer ready. A replay must not conclude that another consumer has taken it.
func TestALargeMessageReturnsOverASlowLink(t *testing.T) {
	t.Parallel()
	const bytesPerSecond = 200_000
	slowDownloads := func(client, server net.Conn) {
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		for buffer := make([]byte, bytesPerSecond/20); ; {
			n, err := server.Read(buffer)
			if err != nil || sleep.For(t.Context(), time.Duration(n)*time.Second/bytesPerSecond) != nil {
				return
			}
			_, _ = client.Write(buffer[:n])
		}
	}

	body := strings.Repeat("x", 2*bytesPerSecond)
	topic := onRabbitMQ(t, variant{proxy: tcpproxy.New(t, "", slowDownloads)})
	testkit.Must(t, topic.sendBody(body))
	(&journey{topic: topic, t: t, bodies: map[string]bool{body: true}}).rejectAll(1)

	if report, err := topic.replay(redeliver.ReplayOptions{}); err != nil || report.Replayed != 1 {
		t.Errorf("%+v, error %v", report, err)
	}
}
