package consume

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestCommandsFollowAPause(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, b broker) {
		t.Helper()
		f := newFixture(t, b, spec{retries: 3})
		shell, _ := f.readOnlyShell()
		e, doc := shell.Listen("orders.json"), topology.ManifestOf(f.manifest)
		f.serve(accept)
		f.start("--follow")
		f.publish("before")
		f.untilMetric("acked_total", 1)
		shows := func(path, text string) {
			f.until(path+" has "+text, func() bool { _, body := f.get(path); return strings.Contains(body, text) })
		}

		doc.Paused = true
		shell.Write("orders.json", doc.Encode())
		shows("/metrics", `redeliver_policy="`+strings.TrimSpace(shell.Run("manifest digest orders.json", 0))+`"} 1`)
		f.untilMetric("paused", 1)
		f.untilReadiness(200)

		shell.Write("orders.json", doc.Encode()[:40])
		shows("/readyz", "cannot be used")
		e.Await("/metrics", `^redeliver_status_unchecked 1$`, `^redeliver_status_topics 1$`)
		shell.Write("orders.json", doc.Encode())

		f.publish(numbers(0, 20)...)
		e.AwaitBacklog(doc.Topic, 0, 20)
		e.Await("/metrics", `topic_paused{.*} 1$`, `problems{.*} 0$`, `drifted_objects{.*} 0$`, `_unchecked 0$`)
		shell.Run("status orders.json", 0, "paused by its manifest")
		shell.Run("status orders.json -ojson", 0, `"paused": true`)
		if n := len(f.seen()); n != 1 {
			t.Errorf("%d requests before the resume, want 1", n)
		}

		shell.Write("orders.json", f.manifest.Bytes())
		f.untilMetric("acked_total", 21)
		for _, id := range numbers(0, 20) {
			f.wantAttempts(id, 1)
		}
		f.stop()
	})
}
