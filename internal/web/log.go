package web

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
)

// actionLogRequest describes an action that the user has confirmed, for the action log.
func (s *Server) actionLogRequest(user string, t target, request jobRequest) actionlog.Request {
	options := map[string][]string{}
	if s.cfg.AcceptLoss {
		options["accept-loss"] = []string{"true"}
	}
	if request.Limit > 0 {
		options["limit"] = []string{strconv.Itoa(request.Limit)}
	}
	req := actionlog.Request{User: user, Via: "page", Options: options}
	return req.WithQueue(t.manifest, t.name).WithFilters(&request.Filters)
}

// asLoggedPreview describes the job whose selection the user has confirmed.
func (v jobView) asLoggedPreview() *actionlog.Preview {
	p := &actionlog.Preview{Selected: v.selection.keys.Size(), Queues: 1}

	// The scan's gaps do not matter if it has found all that the user asked for.
	picked := len(v.request.Keys)
	hasAllPicked := picked > 0 && len(v.selection.keys) == picked
	if !v.More && !hasAllPicked {
		p.Missed = v.Missed
		p.IsIncomplete = v.IsIncomplete
	}
	return p
}

// logLine describes a confirmed action that has ended, for the terminal. title names its queue.
func (v jobView) logLine(title string) string {
	ending := string(v.State)
	switch {
	case v.CancelledBy != "":
		ending += fmt.Sprintf(" by %q", v.CancelledBy)
	case v.State == stateDone && (v.Count < v.Total || v.Missed > 0):
		ending = "partial"
	}

	line := fmt.Sprintf("%s of %s %s: %s of %s, %d failed, %d unconfirmed",
		v.Action, title, ending, ops.FormatCount(v.Count), ops.MessageCount(v.Total), v.Failed, v.Unconfirmed)
	if v.Lost > 0 {
		line += fmt.Sprintf(", %d lost", v.Lost)
	}
	if v.User != "" {
		line += fmt.Sprintf(", user %q", v.User)
	}
	if v.To != "" {
		line += fmt.Sprintf(", target %q", v.To)
	}
	if v.Error != "" {
		line += fmt.Sprintf(": %q", v.Error)
	}
	return line
}

// actionsView is the API's list of recent actions. Skipped counts the log's lines that are damaged or have another
// version.
type actionsView struct {
	pollView
	Actions []actionlog.Action `json:"actions"`
	Skipped int                `json:"skipped"`
	// Problem says why there is no list.
	Problem string `json:"problem,omitempty"`
}

// recentActions returns the latest entries of the action log. It sends no request to the broker.
func (s *Server) recentActions(r *http.Request) (actionsView, *apiError) {
	v := actionsView{pollView: s.pollView(r, loadResult[snapshot]{At: time.Now()})}
	if s.cfg.Actions == nil {
		v.Problem = "actions are not recorded: restart redeliver ui with --action-log"
		return v, nil
	}
	var err error
	v.Actions, v.Skipped, err = s.cfg.Actions.Recent()
	v.Problem = errorText(err)
	return v, nil
}
