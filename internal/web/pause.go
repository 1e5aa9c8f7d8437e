package web

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type pauseRequest struct {
	// For is a duration such as "30m", or "" for a pause that lasts until a resume.
	For string `json:"for"`
}

type pauseView struct {
	ops.PauseResult
	IsComplete bool `json:"complete"`
	// Error is set if the action has run, but was interrupted or not fully recorded.
	Error string `json:"error,omitempty"`
}

func (s *Server) pause(r *http.Request) (pauseView, *apiError) {
	request, err := decodeBody[pauseRequest](r.Body)
	if err != nil {
		return pauseView{}, &apiError{http.StatusBadRequest, "invalid request: " + err.Error()}
	}

	var o ops.PauseOptions
	if request.For != "" {
		if o.For, err = topology.ParseGoDuration(request.For); err != nil || o.For <= 0 {
			return pauseView{}, &apiError{http.StatusBadRequest, "the length is not valid: enter one such as 30m or 2h"}
		}
	}
	return s.changePause(r, o)
}

func (s *Server) resume(r *http.Request) (pauseView, *apiError) {
	return s.changePause(r, ops.PauseOptions{Resume: true})
}

// changePause goes on if the browser leaves, so that a pause is not left half done.
func (s *Server) changePause(r *http.Request, o ops.PauseOptions) (pauseView, *apiError) {
	if !s.cfg.AllowWrites {
		return pauseView{}, readOnlyError(action(o.Action()))
	}
	snap := s.poller.current().Value
	if snap == nil {
		return pauseView{}, &apiError{http.StatusConflict, "the topics have not been read yet: try again in a moment"}
	}
	t, apiErr := snap.find(r.PathValue("id"))
	if apiErr != nil {
		return pauseView{}, apiErr
	}

	request := actionlog.Request{User: s.user(r), Via: "page"}
	result, err := s.cfg.Actions.Pause(s.ctx, request, s.cfg.Replicas, []topology.Manifest{t.manifest}, o)
	if _, isInvalid := errors.AsType[*ops.InvalidError](err); isInvalid {
		return pauseView{}, &apiError{http.StatusBadRequest, err.Error()}
	}
	if len(result.Topics) == 0 {
		return pauseView{}, &apiError{http.StatusInternalServerError, errorText(err)}
	}

	s.cfg.Log(pauseLogLine(result, request.User))
	return pauseView{result, result.IsComplete(), errorText(err)}, nil
}

// pauseLogLine describes the action on one topic, for the terminal.
func pauseLogLine(result ops.PauseResult, user string) string {
	topic := result.Topics[0]
	line := fmt.Sprintf("%s of topic %q: %s, %d missed", result.Action, topic.Topic, topic.Summary, len(result.Missed))
	if user != "" {
		line += fmt.Sprintf(", user %q", user)
	}
	return line
}
