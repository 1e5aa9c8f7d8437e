package interop_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

var confluent = pythonConsumer("confluent")

// A group moves from librdkafka to the sidecar and back, under traffic. Each of them leads a mixed group once.
func TestRollingMoveFromLibrdkafkaAndBack(t *testing.T) {
	parallel(t)
	w := apply(t, onKafka(t), `
resource "redeliver_kafka_dead_letter_queue" "t" { topic = local.topic }
resource "redeliver_kafka_topic" "t" {
  name              = local.topic
  dead_letter_queue = redeliver_kafka_dead_letter_queue.t.name
  retry             = { delays = ["1s"] }
}
output "manifest" { value = redeliver_kafka_topic.t.manifest }`)
	var mu sync.Mutex
	calls, active, sent := map[string]int{}, map[string]bool{}, 0
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			calls[string(body)]++
			active[r.URL.Path] = true
		}
	}))
	t.Cleanup(app.Close)
	until := func(holds func() bool) {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		clear(active)
		for end := time.Now().Add(patience); !holds(); {
			if time.Now().After(end) {
				t.Fatalf("%d of %d records are handled, lately by %v", len(calls), sent, active)
			}
			mu.Unlock()
			time.Sleep(50 * time.Millisecond)
			mu.Lock()
		}
	}
	untilWorking := func(members ...string) {
		t.Helper()
		until(func() bool {
			sent++
			func() {
				mu.Unlock() // handlers must not wait for the publisher
				defer mu.Lock()
				w.publish(strconv.Itoa(sent))
			}()
			return !slices.ContainsFunc(members, func(member string) bool { return !active[member] })
		})
		until(func() bool { return len(calls) == sent })
	}
	theirs := confluent(t, w.url, w.topic, topology.ManifestOf(w.manifest).WorkQueue.Kafka.Group, app.URL+"/theirs")
	commands := map[string][]string{"/theirs": theirs, "/ours": slices.Concat(w.env, []string{
		tftest.CommandBinary(w.t), "consume", filepath.Join(w.dir, "manifest.json"), "--url", app.URL + "/ours",
	})}
	var old *testproc.Process
	for _, member := range []string{"/theirs", "/ours", "/theirs"} {
		next := serve(t, commands[member]...)
		if untilWorking(member); old != nil {
			untilWorking("/theirs", "/ours")
			old.Stop(syscall.SIGTERM)
			for range 20 { // these reach the partitions that have moved
				untilWorking(member)
			}
		}
		old = next
	}
	old.Stop(syscall.SIGTERM)
	app.Close()
	t.Log(sent, "records")
	for body, n := range calls {
		if n != 1 {
			t.Errorf("%s was handled %d times", body, n)
		}
	}
}
