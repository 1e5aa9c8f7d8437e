package commandsearch

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Every second dead letter is selected, which is more ranges than a Kafka cursor can list.
func TestKafkaSelectionThatFillsTheCursor(t *testing.T) {
	t.Parallel()
	const half = 2000
	selections := map[string]func(*run){
		"move": func(r *run) {
			r.expect(`dlq move orders.json --where body.kind=="a" --to `+r.queue(review), 0, "2,000 moved", "2,000 left")
		},
		"library": func(r *run) {
			m, err := redeliver.ParseManifest(r.manifest().Encode())
			testkit.Must(r.t, err)
			isFirstKind := func(m *redeliver.DeadMessage) bool { return m.ID[0] == 'a' }
			got, err := r.world.(*kafkaWorld).replay(r.t.Context(), m, options{Filter: isFirstKind})
			if err != nil || got.Replayed != half || got.Left != half {
				r.t.Errorf("O2: %+v, error %v", got, err)
			}
		},
	}
	for name, selectFirstKind := range selections {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, "kafka", scenario{})
			letters := r.letters("", 2*half, 0)
			for i := range letters {
				letters[i].Kind = []string{"a", "b"}[i%2]
				letters[i].ID = fmt.Sprint(letters[i].Kind, i)
			}
			r.store(letters)

			selectFirstKind(r)
			if moved, left := r.depth(orders)+r.depth(review), len(r.bodies(deadLetters)); moved != half || left != half {
				t.Errorf("O1: %d messages have moved, and %d are left", moved, left)
			}
			r.expect(`dlq purge orders.json --yes --where body.kind=="b"`, 0, "2,000 messages marked as done")
		})
	}
}
