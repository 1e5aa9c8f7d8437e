package commandtest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// StartUI starts a ui command and returns its link. When the test ends, the signal must stop the command with exit code
// 0, and its log must not have the token.
func StartUI(t *testing.T, cmd *exec.Cmd, stop os.Signal) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &stderr, func() error { return cmd.Process.Signal(stop) }, time.Minute
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	link, err := bufio.NewReader(out).ReadString('\n')
	link = strings.TrimSpace(link)
	t.Cleanup(func() {
		_ = cmd.Wait() // it reports the end of the test's context
		if _, token, _ := strings.Cut(link, "#token="); cmd.ProcessState.ExitCode() != 0 ||
			token != "" && strings.Contains(stderr.String(), token) {
			t.Errorf("redeliver ui: %v\n%s", cmd.ProcessState, &stderr)
		}
	})
	if err != nil || !strings.HasPrefix(link, "http://127.0.0.1:") && !slices.Contains(cmd.Args, "--public-url") {
		t.Fatalf("the link is %q: %v", link, err)
	}
	return link
}

// uiResponse has the fields of the page's API that the test reads.
type uiResponse struct {
	ID, State, Error string
	Count            int
	Topics           []struct{ ID string }
	Messages         []struct{ Key string }
	Topic            struct {
		Audit struct {
			Value *struct{ Findings []struct{ ID string } }
		}
		Drift struct {
			Value *struct{ Objects []struct{ Status string } }
		}
	}
}

// page is a running web page of the topic in orders.json.
type page struct {
	*Shell
	address, token string
}

func (f *Shell) openPage() page {
	f.T.Helper()
	address, token, _ := strings.Cut(StartUI(f.T, f.Command("ui orders.json --allow-writes"), os.Interrupt), "#token=")
	return page{f, address, token}
}

func (p page) request(method, path, body string) (a uiResponse) {
	r, err := http.NewRequestWithContext(p.T.Context(), method, p.address+"api/"+path, strings.NewReader(body))
	p.Must(err)
	r.Header.Set("Authorization", "Bearer "+p.token)
	response, err := http.DefaultClient.Do(r)
	p.Must(err)
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&a); err != nil || a.Error != "" {
		p.T.Fatalf("%s: %v %s", path, err, a.Error)
	}
	return a
}

func (p page) await(path string, done func(uiResponse) bool) uiResponse {
	for deadline := time.Now().Add(2 * time.Minute); ; p.Must(sleep.For(p.T.Context(), 20*time.Millisecond)) {
		if a := p.request(http.MethodGet, path, ""); done(a) {
			return a
		} else if time.Now().After(deadline) {
			p.T.Fatalf("%s: %+v", path, a)
		}
	}
}

func (p page) runJob(path, body string) uiResponse {
	return p.await("jobs/"+p.request(http.MethodPost, path, body).ID, func(a uiResponse) bool { return a.State == "done" })
}

func (p page) topicID() string {
	return p.await("overview", func(a uiResponse) bool { return len(a.Topics) > 0 }).Topics[0].ID
}

// ReplayOnPage previews and confirms the replay of the dead letters that contain a text, and returns both counts.
func (f *Shell) ReplayOnPage(text string) (previewed, replayed int) {
	f.T.Helper()
	p := f.openPage()
	preview := p.runJob("jobs", fmt.Sprintf(`{"topic":%q,"role":"dead_letter","action":"replay","search":%q}`,
		p.topicID(), text))
	return preview.Count, p.runJob("jobs/"+preview.ID+"/confirm", "").Count
}

// UsePage opens the web page of the topic in orders.json. The topic must have drift, the given audit finding and three
// dead letters. UsePage replays the first dead letter and purges the second.
func (f *Shell) UsePage(finding string) {
	t := f.T
	t.Helper()
	p := f.openPage()

	id := p.topicID()
	topic := p.await("topics/"+id, func(a uiResponse) bool {
		return a.Topic.Audit.Value != nil && a.Topic.Drift.Value != nil
	}).Topic
	if got := fmt.Sprint(topic.Audit.Value, topic.Drift.Value); !strings.Contains(got, finding) || !strings.Contains(got, "drifted") {
		t.Errorf("audit and drift: %s", got)
	}
	queue := fmt.Sprintf(`"topic":%q,"role":"dead_letter"`, id)
	messages := p.runJob("jobs", `{`+queue+`,"action":"messages"}`).Messages
	if len(messages) != 3 {
		t.Fatalf("%d messages", len(messages))
	}
	for i, action := range []string{"replay", "purge"} {
		preview := p.runJob("jobs", fmt.Sprintf(`{%s,"action":%q,"keys":[%q]}`, queue, action, messages[i].Key))
		if done := p.runJob("jobs/"+preview.ID+"/confirm", ""); done.Count != 1 {
			t.Errorf("%s: %+v", action, done)
		}
	}
}
