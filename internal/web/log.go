package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
)

// actionLogRequest describes an action that the user has confirmed, for the action log.
func (s *Server) actionLogRequest(t target, v jobView) actionlog.Request {
	options := map[string][]string{}
	if s.cfg.AcceptLoss {
		options["accept-loss"] = []string{"true"}
	}
	if v.request.Limit > 0 {
		options["limit"] = []string{strconv.Itoa(v.request.Limit)}
	}
	req := actionlog.Request{User: v.user, Via: "page", Options: options}
	return req.WithQueue(t.manifest, t.name).WithFilters(&v.request.Filters)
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
