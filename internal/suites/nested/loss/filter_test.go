package loss_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// letters are the dead letters of each filter's test. Some values start with others, which an exact filter must tell
// apart. The first two fail before the cutoff, and the others after it.
var letters = []struct{ id, tenant, correlation, failure, body string }{
	{"a", "north", "c1", "no such article", `{"amount":50}`},
	{"ab", "northeast", "c10", "the card has expired", `{"amount":100,"city":"Lisbon"}`},
	{"c", "north", "c2", "the card has expired", `{"amount":150}`},
	{"d", "south", "c1", "no such article", `{"amount":200}`},
}

// filterCases has flags, and the ids that they select. [filterTest.expand] replaces the words in capitals.
var filterCases = map[string]struct{ flags, selected string }{
	"id":             {"--id a --id c", "a c"},
	"id-file":        {"--id-file ids.txt", "ab d"},
	"group":          {"--group GROUP", "ab c"},
	"key":            {"--key KEY", "c"},
	"filter":         {"--filter tenant=north", "a c"},
	"reason":         {"--reason article", "a d"},
	"older-than":     {"--older-than CUTOFF", "a ab"},
	"newer-than":     {"--newer-than CUTOFF", "c d"},
	"where":          {"--where body.amount>100", "c d"},
	"search":         {"--search lisbon", "ab"},
	"correlation-id": {"--correlation-id c1", "a d"},
	"none":           {"--older-than 1d", ""},
	"several":        {`--newer-than 1d --reason card --where headers.tenant=="north"&&age<duration("24h")`, "c"},
}

func TestEveryFilterHasACase(t *testing.T) {
	t.Parallel()
	help := newCommand(t, nil).run("help", "filters")
	flags := regexp.MustCompile(`--(\S+) \w+ +only messages`).FindAllStringSubmatch(help, -1)
	if len(flags) == 0 {
		t.Fatalf("the help has no filter:\n%s", help)
	}

	for _, flag := range flags {
		if _, hasCase := filterCases[flag[1]]; !hasCase {
			t.Errorf("filterCases lacks --%s", flag[1])
		}
	}
}

func TestCommandTakesOnlyItsSelection(t *testing.T) {
	// Only the subtests are parallel, because their programs would starve the consumers of other tests.
	for _, b := range brokers {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			create := b.start(t)

			// All commands at once would leave no processor time for the fakes, which run in this process.
			slots := make(chan struct{}, 3)
			run := func(name string, scenario func(filterTest)) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					slots <- struct{}{}
					defer func() { <-slots }()

					v := b.variants[0]
					v.Broker = b.name
					v.Name = name
					scenario(newFilterTest(newTopic(t, v, create)))
				})
			}

			for name, c := range filterCases {
				run(name, func(f filterTest) { f.inspectAndPurge(f.expand(c.flags), strings.Fields(c.selected)) })
			}
			run("replay", filterTest.replay)
			run("exported", filterTest.purgeExported)
		})
	}
}

// filterTest is a topic whose consumer has dead-lettered the letters.
type filterTest struct {
	command
	tp     *topic
	cutoff time.Time
}

func newFilterTest(tp *topic) filterTest {
	f := filterTest{command: newCommand(tp.t, tp.environment()), tp: tp}
	f.write("manifest.json", string(tp.contract.Encode()))
	f.write("ids.txt", "ab\nd\n")

	failures := map[string]error{}
	for _, l := range letters {
		failures[l.body] = errors.New(l.failure)
	}
	c := tp.run(tp.open(redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		return redeliver.Reject(failures[string(m.Body)])
	})))
	publisher, err := tp.openPublisher()
	testkit.Must(f.t, err)

	for i, l := range letters {
		if i == 2 {
			// The time of a failure may be recorded in whole seconds.
			f.cutoff = time.Now().Truncate(time.Second).Add(time.Second)
			time.Sleep(time.Until(f.cutoff))
		}
		testkit.Must(f.t, publisher.Publish(f.t.Context(), redeliver.Outgoing{
			ID: l.id, Body: []byte(l.body),
			Headers: map[string]any{"tenant": l.tenant, "x-correlation-id": l.correlation},
		}))
		c.await(i+1, failed)
	}

	testkit.Must(f.t, publisher.Close())
	c.stop()
	return f
}

func (f filterTest) dlq(action string, flags ...string) string {
	f.t.Helper()
	return f.run(append([]string{"dlq", action, "manifest.json"}, flags...)...)
}

// report has the parts of the JSON of inspect and summary that the tests need.
type report struct {
	Groups   []struct{ ID, Error string }
	Messages []struct {
		Key  string
		Body json.RawMessage `json:"body_json"`
	}
}

// read runs an action that must leave every message in the queue.
func (f filterTest) read(action string, flags ...string) (r report) {
	f.t.Helper()
	output := f.dlq(action, append([]string{"--output=json"}, flags...)...)
	testkit.Must(f.t, json.Unmarshal([]byte(output), &r))

	f.expectGone()
	return r
}

// expand splits flags into words, and fills in the values that differ from run to run.
func (f filterTest) expand(flags string) []string {
	words := strings.Fields(flags)
	for i, word := range words {
		switch word {
		case "CUTOFF":
			words[i] = fmt.Sprint(f.cutoff.Unix())
		case "KEY":
			for _, m := range f.read("inspect", "--id=c").Messages {
				words[i] = m.Key
			}
		case "GROUP":
			for _, g := range f.read("summary").Groups {
				if strings.Contains(g.Error, "card") {
					words[i] = g.ID
				}
			}
		}
	}
	return words
}

func bodiesOf(ids ...string) (selected, others []string) {
	for _, l := range letters {
		if slices.Contains(ids, l.id) {
			selected = append(selected, l.body)
		} else {
			others = append(others, l.body)
		}
	}
	return selected, others
}

// expectGone checks that the dead-letter queue has all letters but these.
func (f filterTest) expectGone(ids ...string) {
	f.t.Helper()
	_, others := bodiesOf(ids...)
	f.tp.expect(f.tp.dead, others...)
}

func (f filterTest) inspectAndPurge(flags, ids []string) {
	var shown []string
	for _, m := range f.read("inspect", flags...).Messages {
		shown = append(shown, strings.Join(strings.Fields(string(m.Body)), ""))
	}
	if want, _ := bodiesOf(ids...); len(without(want, shown))+len(without(shown, want)) > 0 {
		f.t.Errorf("inspect %q shows %q, want %q", flags, shown, want)
	}

	f.dlq("purge", append([]string{"--yes"}, flags...)...)
	f.expectGone(ids...)
}

func (f filterTest) replay() {
	f.read("replay", "--dry-run")
	f.tp.expect(f.tp.work)

	f.dlq("replay", f.expand("--older-than CUTOFF --reason card")...)
	replayed, _ := bodiesOf("ab")
	f.tp.expect(f.tp.work, replayed...)
	f.expectGone("ab")
}

func (f filterTest) purgeExported() {
	f.dlq("export", "export.jsonl", "--filter=tenant=north")
	f.expectGone()

	f.dlq("purge", "--yes", "--exported=export.jsonl")
	f.expectGone("a", "c")
}
