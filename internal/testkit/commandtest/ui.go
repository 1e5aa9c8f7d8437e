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

// UsePage opens the web page of the topic in orders.json. The topic must have drift, the given audit finding and three
// dead letters. UsePage replays the first dead letter and purges the second.
func (f *Shell) UsePage(finding string) {
	t := f.T
	t.Helper()
	address, token, _ := strings.Cut(StartUI(t, f.Command("ui orders.json --allow-writes"), os.Interrupt), "#token=")
	request := func(method, path, body string) (a uiResponse) {
		r, err := http.NewRequestWithContext(t.Context(), method, address+"api/"+path, strings.NewReader(body))
		f.Must(err)
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(r)
		f.Must(err)
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&a); err != nil || a.Error != "" {
			t.Fatalf("%s: %v %s", path, err, a.Error)
		}
		return a
	}
	await := func(path string, done func(uiResponse) bool) uiResponse {
		for deadline := time.Now().Add(2 * time.Minute); ; f.Must(sleep.For(t.Context(), 20*time.Millisecond)) {
			if a := request(http.MethodGet, path, ""); done(a) {
				return a
			} else if time.Now().After(deadline) {
				t.Fatalf("%s: %+v", path, a)
			}
		}
	}
	runJob := func(path, body string) uiResponse {
		return await("jobs/"+request(http.MethodPost, path, body).ID, func(a uiResponse) bool { return a.State == "done" })
	}

	id := await("overview", func(a uiResponse) bool { return len(a.Topics) > 0 }).Topics[0].ID
	topic := await("topics/"+id, func(a uiResponse) bool {
		return a.Topic.Audit.Value != nil && a.Topic.Drift.Value != nil
	}).Topic
	if got := fmt.Sprint(topic.Audit.Value, topic.Drift.Value); !strings.Contains(got, finding) || !strings.Contains(got, "drifted") {
		t.Errorf("audit and drift: %s", got)
	}
	queue := fmt.Sprintf(`"topic":%q,"role":"dead_letter"`, id)
	messages := runJob("jobs", `{`+queue+`,"action":"messages"}`).Messages
	if len(messages) != 3 {
		t.Fatalf("%d messages", len(messages))
	}
	for i, action := range []string{"replay", "purge"} {
		preview := runJob("jobs", fmt.Sprintf(`{%s,"action":%q,"keys":[%q]}`, queue, action, messages[i].Key))
		if done := runJob("jobs/"+preview.ID+"/confirm", ""); done.Count != 1 {
			t.Errorf("%s: %+v", action, done)
		}
	}
}
