package fields

import (
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

var update = flag.Bool("update", false, "rewrite the golden files, and the table of fields in the publishing guide")

func TestFields(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	var (
		table   = table{places: map[cell]map[string]bool{}}
		pending atomic.Int32
	)
	t.Cleanup(func() {
		if pending.Load() == 0 && !t.Failed() { // otherwise some variants were skipped or not selected
			checkGuide(t, table.String())
		}
	})
	for _, b := range brokers {
		variants := map[string]variant{"default": {}}
		maps.Copy(variants, b.variants)
		for name, v := range variants {
			pending.Add(1)
			t.Run(b.title+"/"+name, func(t *testing.T) {
				t.Parallel()
				note := func(r row, place string) { table.add(cell{r.name(), b.title}, place) }
				(&journey{topic: b.open(t, v), t: t, variant: v, note: note}).run()
				pending.Add(-1)
			})
		}
		t.Run(b.title+"/sidecar", func(t *testing.T) {
			t.Parallel()
			(&journey{topic: b.open(t, variant{}), t: t}).runSidecar()
		})
	}
}

// The fields that a broker lacks must not take a message over its limit.
func TestFieldsThatDoNotFit(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	for _, b := range brokers[1:] { // RabbitMQ has the fields
		t.Run(b.title, func(t *testing.T) {
			t.Parallel()
			topic := b.open(t, variant{maxSize: 4096})
			for _, size := range []int{8 << 10, 2 << 20} { // over the topic's limit, and over the broker's
				out, incompressible := topic.base, make([]byte, size)
				_, _ = rand.Read(incompressible)
				out.Body, out.Type = []byte("x"), string(incompressible)
				testkit.Must(t, topic.publisher.Publish(t.Context(), out))
			}
		})
	}
}

type cell struct{ row, broker string }

// table has the places in which each broker has delivered each row's value.
type table struct {
	mu     sync.Mutex
	places map[cell]map[string]bool
}

func (t *table) add(c cell, place string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.places[c] == nil {
		t.places[c] = map[string]bool{}
	}
	t.places[c][place] = true
}

const tableStart = "| Field | RabbitMQ |"

func (t *table) String() string {
	titles := []string{"Field"}
	for _, b := range brokers {
		titles = append(titles, b.title)
	}
	lines := [][]string{append(titles, "Sidecar's header"), slices.Repeat([]string{"---"}, len(titles)+1)}
	for _, r := range rows {
		line := []string{r.name()}
		for _, b := range brokers {
			places := slices.Sorted(maps.Keys(t.places[cell{r.name(), b.title}]))
			slices.Reverse(places) // "yes" comes first
			switch {
			case len(places) > 0:
				line = append(line, strings.Join(places, ", or "))
			case r.value != nil:
				line = append(line, refused)
			default:
				line = append(line, "")
			}
		}
		if line = append(line, ""); r.header != "" {
			line[len(line)-1] = "`" + r.header + "`"
		}
		lines = append(lines, line)
	}
	var out strings.Builder
	for _, line := range lines {
		fmt.Fprintln(&out, strings.ReplaceAll("| "+strings.Join(line, " | ")+" |", "  ", " "))
	}
	return out.String()
}

func checkGuide(t *testing.T, want string) {
	t.Helper()
	for _, path := range []string{"../../../templates/guides/publishing.md", "../../../docs/guides/publishing.md"} {
		guide, err := os.ReadFile(path)
		testkit.Must(t, err)
		before, rest, _ := strings.Cut(string(guide), tableStart)
		_, after, _ := strings.Cut(rest, "\n\n")
		switch current := before + want + "\n" + after; {
		case *update:
			testkit.Must(t, os.WriteFile(path, []byte(current), 0o600))
		case current != string(guide):
			t.Errorf("the table in %s is stale; run this test with -update. It should be:\n%s", path, want)
		}
	}
}
