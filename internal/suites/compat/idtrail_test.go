package compat_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// checkIDTrails finds the release's dead letters on SQS by the ids that they had in their work queue.
func (r release) checkIDTrails(t *testing.T, env []string) {
	t.Helper()
	topic := r.manifest("sqs", "payments")
	if r.updating() {
		r.exportIDTrails(t, env, topic)
	}

	testkit.Must(t, cli(t, env, "dlq", "import", topic, r.fixture("sqs", "id-trails.jsonl")).Run())
	ids := r.fixture("sqs", "first-ids.txt")
	out, err := cli(t, env, "dlq", "export", topic, "-", "--id-file", ids, "--limit=2").Output()
	if err != nil || len(lines(out)) != 2 {
		r.broken(t, "their two dead letters are not found by their first ids: %v\n%s", err, out)
	}
}

// exportIDTrails writes one dead letter whose trail has its own attribute, and one that is too full for that.
func (r release) exportIDTrails(t *testing.T, env []string, topic string) {
	t.Helper()
	full := redeliver.Outgoing{Body: []byte("full"), Headers: map[string]any{}}
	for i := range 7 {
		full.Headers[fmt.Sprint("header-", i)] = "value"
	}

	publisher, err := openSQS().publisher(t.Context(), load(t, topic))
	testkit.Must(t, err)
	defer publisher.Close()
	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{Body: []byte("plain")}, full))

	var ids strings.Builder
	for _, msg := range consume(t, openSQS(), topic, 2, redeliver.Reject(errors.New("boom"))) {
		fmt.Fprintln(&ids, msg.ID)
	}
	r.keep(t, []byte(ids.String()), "sqs", "first-ids.txt")

	out, err := cli(t, env, "dlq", "export", topic, "-").Output()
	testkit.Must(t, err)
	testkit.Must(t, cli(t, env, "dlq", "purge", topic, "--yes").Run())
	r.keep(t, out, "sqs", "id-trails.jsonl")
}
