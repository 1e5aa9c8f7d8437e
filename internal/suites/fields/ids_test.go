package fields

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// deadLetterLog collects the ids in a consumer's log lines about dead letters.
type deadLetterLog struct {
	mu  sync.Mutex
	ids []string
}

func (l *deadLetterLog) Write(text []byte) (int, error) {
	var line struct {
		Message string `json:"msg"`
		ID      string `json:"message_id"`
	}
	err := json.Unmarshal(text, &line)

	l.mu.Lock()
	defer l.mu.Unlock()
	if strings.Contains(line.Message, "dead-lettered") {
		l.ids = append(l.ids, line.ID)
	}
	return len(text), err
}

// rejectAll runs a consumer until the dead-letter queue has count messages.
func (o *topic) rejectAll(t *testing.T, count int) {
	t.Helper()
	consumer, err := o.consume(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Reject(errFailed)
	}))
	testkit.Must(t, err)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() { _ = consumer.Run(ctx) })

	testkit.WaitFor(t, func() (bool, string) {
		seen := 0
		_, err := o.replay(redeliver.ReplayOptions{DryRun: true, Limit: count, Filter: func(*redeliver.DeadMessage) bool {
			seen++
			return true
		}})
		return err == nil && seen == count, fmt.Sprintf("%d of %d dead letters: %v", seen, count, err)
	})
}

func TestLoggedIDsFindDeadLetters(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	for _, b := range brokers {
		for _, name := range []string{"default", "send"} {
			if v, ok := b.variants[name]; ok || name == "default" {
				t.Run(b.title+"/"+name, func(t *testing.T) {
					t.Parallel()
					findLoggedIDs(t, b, v)
				})
			}
		}
	}
}

// findLoggedIDs fails our own and other clients' messages twice, with a replay in between.
func findLoggedIDs(t *testing.T, b broker, v variant) {
	t.Helper()
	log := &deadLetterLog{}
	v.logger = slog.New(slog.NewJSONHandler(log, nil))
	o := b.open(t, v)
	shell := shellOf(t, topology.ManifestOf(o.manifest), o.env)

	o.base.Body = []byte("order")
	testkit.Must(t, o.publisher.Publish(t.Context(), o.base))
	count := 1 + len(o.sendForeign())
	all := fmt.Sprint(" topic.json --limit ", count)

	o.rejectAll(t, count)
	shell.Run("dlq replay"+all, 0)
	o.rejectAll(t, count)

	ids := log.ids
	if len(ids) != 2*count {
		t.Fatalf("the log has the ids %q for %d messages", ids, count)
	}
	if b.title == "RabbitMQ" { // it gives no id to a message that has none
		ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
	}
	for _, id := range ids {
		shell.Run("dlq inspect topic.json --limit 1 --id "+id, 0, "#1")
		shell.Run("dlq inspect topic.json --limit 1 --search "+id, 0, "#1")
	}

	table := filepath.Join(t.TempDir(), "dead.csv")
	actions := filepath.Join(t.TempDir(), "actions.jsonl")
	shell.Run("dlq export"+all+" "+table, 0)
	shell.Run("dlq replay"+all+" --action-log "+actions, 0)

	for file, idPrefix := range map[string]string{table: "\n", actions: `"id":`} {
		content, err := os.ReadFile(file)
		testkit.Must(t, err)
		text := strings.ReplaceAll(string(content), "'", "") // the CSV marks ids that look like numbers

		for i, want := range ids {
			if i < len(ids)/2 {
				want = idPrefix + `"` + want
			}
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q:\n%s", file, want, text)
			}
		}
	}
}
