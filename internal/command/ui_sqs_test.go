package command_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// uiAnswer has the fields of the page's API that the test reads.
type uiAnswer struct {
	ID, State, Error string
	Count            int
	Topics           []struct{ ID string }
	Messages         []struct {
		ID, Key  string
		FirstID  string `json:"first_id"`
		ListedID string `json:"listed_id"`
	}
}

// uiClient returns the request fields for the first topic's dead-letter queue, and a function that runs a job.
func uiClient(t *testing.T, link string) (queue string, run func(path, body string) uiAnswer) {
	t.Helper()
	address, token, _ := strings.Cut(link, "#token=")
	ask := func(method, path, body string) (answer uiAnswer) {
		r := must(http.NewRequestWithContext(t.Context(), method, address+"api/"+path, strings.NewReader(body)))(t)
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v %s", path, err, answer.Error)
		}
		return answer
	}
	await := func(path string) (answer uiAnswer) {
		testkit.WaitFor(t, func() (bool, string) {
			answer = ask(http.MethodGet, path, "")
			return answer.State == "done" || answer.State == "failed" || len(answer.Topics) > 0, fmt.Sprint(path, answer)
		})
		return answer
	}
	run = func(path, body string) uiAnswer { return await("jobs/" + ask(http.MethodPost, path, body).ID) }
	return fmt.Sprintf(`"topic":%q,"role":"dead_letter"`, await("overview").Topics[0].ID), run
}

// TestSQSUI checks that a message's key survives the scans between a peek, a preview and a replay.
func TestSQSUI(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t))
	b.put(b.m.DeadLetter.URL, "a", "b", "c")
	queue, run := uiClient(t, b.ui("orders.json", "--allow-writes"))
	messages := run("jobs", `{`+queue+`,"action":"messages"}`).Messages
	if len(messages) != 3 {
		t.Fatalf("%d messages", len(messages))
	}
	for i, action := range []string{"replay", "purge"} {
		preview := run("jobs", fmt.Sprintf(`{%s,"action":%q,"keys":[%q]}`, queue, action, messages[i].Key))
		if job := run("jobs/"+preview.ID+"/confirm", ""); job.Count != 1 {
			t.Errorf("%s: %+v", action, job)
		}
	}
	if work, dead := b.taken(b.m.WorkQueue.URL), b.taken(b.m.DeadLetter.URL); len(work) != 1 || len(dead) != 1 || slices.Equal(work, dead) {
		t.Errorf("the work queue has %q, and the dead-letter queue %q", work, dead)
	}
}

func TestSQSListsShowTheIDThatWasAskedFor(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t))
	b.putOne(b.m.DeadLetter.URL, "a", map[string]string{idtrail.Header: "first-id second-id"})

	queue, run := uiClient(t, b.ui("orders.json"))
	messages := run("jobs", `{`+queue+`,"action":"messages","id_list":"second-id"}`).Messages
	if len(messages) != 1 || messages[0].ListedID != "second-id" || messages[0].FirstID != "first-id" {
		t.Fatalf("the page lists %+v", messages)
	}

	b.run("dlq", "inspect", "orders.json", "--id", "second-id").exits(0).says("#1 second-id", messages[0].ID)
}
