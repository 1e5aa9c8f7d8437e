package commandsearch

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
)

// pageTab is one tab of the web page, which it uses through the API.
type pageTab struct {
	t                    *testing.T
	address, token, name string
}

// pageAnswer has the fields of the page's API that the tests read.
type pageAnswer struct {
	ID, State, Error string
	Count, Total     int
	Topics           []struct{ ID string }
}

func (r *run) openTabs() (ana, bob pageTab) {
	cmd := commandtest.Command(r.t, r.env(), "ui", "orders.json", "--allow-writes")
	cmd.Dir = r.dir
	address, token, _ := strings.Cut(commandtest.StartUI(r.t, cmd, os.Interrupt), "#token=")
	return pageTab{r.t, address, token, "ana"}, pageTab{r.t, address, token, "bob"}
}

func (p pageTab) ask(method, path, body string) (answer pageAnswer) {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), method, p.address+"api/"+path, strings.NewReader(body))
	testkit.Must(p.t, err)
	r.Header.Set("X-Redeliver-Token", p.token)
	r.Header.Set("X-Redeliver-Tab", p.name)

	response, err := http.DefaultClient.Do(r)
	testkit.Must(p.t, err)
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || answer.Error != "" {
		p.t.Fatalf("%s: %v %s", path, err, answer.Error)
	}
	return answer
}

func (p pageTab) runJob(path, body string) pageAnswer {
	p.t.Helper()
	job := p.ask(http.MethodPost, path, body)
	testkit.WaitFor(p.t, func() (bool, string) {
		job = p.ask(http.MethodGet, "jobs/"+job.ID, "")
		return job.State == "done", fmt.Sprint(job)
	})
	return job
}

// preview previews an action on all dead letters. The action "all topics" is the replay of "Recover all topics".
func (p pageTab) preview(action string) pageAnswer {
	p.t.Helper()
	var overview pageAnswer
	testkit.WaitFor(p.t, func() (bool, string) {
		overview = p.ask(http.MethodGet, "overview", "")
		return len(overview.Topics) > 0, "the page has no topic"
	})

	if action == "all topics" {
		return p.runJob("jobs", `{"all_topics":true,"role":"dead_letter","action":"replay"}`)
	}
	return p.runJob("jobs", fmt.Sprintf(`{"topic":%q,"role":"dead_letter","action":%q}`, overview.Topics[0].ID, action))
}

func (p pageTab) confirm(preview pageAnswer) pageAnswer {
	p.t.Helper()
	return p.runJob("jobs/"+preview.ID+"/confirm", "")
}

// Ana and Bob preview the same five messages, of which three are twins without an id. Ana's action removes them. Exact
// copies of all five then arrive, as if they had failed again and nothing recorded the replay. Bob confirms last.
func TestTwoUsersChangeEachMessageOnce(t *testing.T) {
	t.Parallel()
	twin := letter{Kind: "twin", topic: orders}
	letters := []letter{twin, {ID: "a", topic: orders}, twin, twin, {ID: "b", topic: orders}}
	var bodies []string
	for _, l := range letters {
		bodies = append(bodies, l.body())
	}
	slices.Sort(bodies)

	for _, c := range []struct{ ana, bob string }{{"replay", "all topics"}, {"all topics", "purge"}, {"purge", "replay"}} {
		for broker := range worlds {
			t.Run(broker+"/"+c.ana+" then "+c.bob, func(t *testing.T) {
				t.Parallel()
				r := newRun(t, broker, scenario{})
				r.store(letters)
				ana, bob := r.openTabs()
				anas, bobs := ana.preview(c.ana), bob.preview(c.bob)

				first := ana.confirm(anas)
				r.store(letters)
				second := bob.confirm(bobs)
				if first.Count != 5 || second.Count != 0 || second.Total != 5 {
					t.Errorf("ana's result is %+v, and bob's %+v", first, second)
				}

				replayed := bodies
				if c.ana == "purge" {
					replayed = nil
				}
				for topic, want := range map[string][]string{orders: replayed, deadLetters: bodies} {
					if got := slices.Sorted(slices.Values(r.bodies(topic))); !slices.Equal(got, want) {
						t.Errorf("%s has %q, want %q", topic, got, want)
					}
				}
			})
		}
	}
}
