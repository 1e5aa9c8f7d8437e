package web

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func TestTheFurtherCommandWidensNoSelection(t *testing.T) {
	withPage(t, 2, Config{AllowWrites: true, CommandFlags: []string{"--profile", "ops"}}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		p.missed = 18
		p.manifests[0].FileArgs = "orders.json"
		p.manifests[0].DeadLetter.Type = sqstopology.FIFO

		for _, c := range []struct {
			topic   int
			request jobRequest
			want    string
		}{
			{0, jobRequest{Action: actionReplay}, "redeliver dlq replay orders.json --profile ops"},
			{
				0,
				jobRequest{Action: actionReplay, To: "a b", Limit: 15},
				"redeliver dlq replay orders.json --to 'a b' --limit 15 --profile ops",
			},
			{0, jobRequest{Action: actionReplay, Limit: 1}, ""},
			{0, jobRequest{Action: actionReplay, Filters: ops.Filters{IDs: []string{"a"}}}, ""},
			{0, jobRequest{Action: actionReplay, Patch: `{"a":1}`}, ""},
			{0, jobRequest{Action: actionPurge}, ""},
			// The user can tick a group or a message below the result of a scan.
			{0, jobRequest{Action: actionSummary}, ""},
			{0, jobRequest{Action: actionMessages}, ""},
			{1, jobRequest{Action: actionReplay}, ""},
		} {
			if got := p.job(p.request(c.topic, c.request)).FurtherCommand; got != c.want {
				t.Errorf("%+v advises %q, want %q", c.request, got, c.want)
			}
		}
	})
}
