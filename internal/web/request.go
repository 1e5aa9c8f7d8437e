package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// jobRequest asks for a scan, or for the preview of an action. Without a filter it selects all messages.
type jobRequest struct {
	Topic  string        `json:"topic"`
	Role   topology.Role `json:"role"`
	Action action        `json:"action"`
	ops.Filters
	// IDList is a pasted list of further ids: see [ops.ParseIDs].
	IDList string `json:"id_list,omitempty"`
	// Whole selects from the whole queue, including the messages of other topics that share it. It is allowed only for
	// a topic that was discovered on the broker, and not for a topic from a manifest file.
	Whole bool `json:"whole"`
	// AllTopics takes the place of Topic, for a summary or a replay across all topics of the page.
	AllTopics bool `json:"all_topics"`
	// Zone is the browser's zone, for a time that names none.
	Zone string `json:"zone"`
	// By has the fields that a summary groups by: see [ops.Summarize].
	By []string `json:"by"`
	// After is the id of an earlier job that listed messages. The new list continues that job's list.
	After string `json:"after"`
	// To is the queue that a replay sends to, instead of the topic's work queue.
	To string `json:"to"`
	// Patch is a JSON merge patch that a replay applies.
	Patch string `json:"patch"`
	// Limit is the most messages that a replay selects; 0 is no limit.
	Limit int `json:"limit,omitempty"`

	patch *mergepatch.Patch
}

// actionsByRole lists the jobs that each source of messages allows.
var actionsByRole = map[topology.Role][]action{
	topology.RoleDeadLetter: {actionSummary, actionMessages, actionReplay, actionExport, actionPurge},
	topology.RoleParked:     {actionSummary, actionMessages, actionReplay, actionExport, actionPurge},
	ops.RoleWaiting:         {actionSummary, actionMessages, actionRetry, actionDeadLetter},
}

// parse validates the request and its JSON, and returns its filter. It replaces ages and times with their instants.
func (req *jobRequest) parse(ctx context.Context, body []byte) (_ ops.Filter, err error) {
	switch allowed := actionsByRole[req.Role]; {
	case allowed == nil:
		return nil, fmt.Errorf("role %q: use dead_letter, parked or waiting", req.Role)
	case !slices.Contains(allowed, req.Action):
		return nil, fmt.Errorf("action %q: use one of %s", req.Action, allowed)
	case req.To+req.Patch != "" && req.Action != actionReplay:
		return nil, fmt.Errorf("action %q has no target queue and no patch: remove them", req.Action)
	case req.Limit != 0 && req.Action != actionReplay:
		return nil, fmt.Errorf("action %q has no limit: remove it", req.Action)
	case req.Limit < 0:
		return nil, fmt.Errorf("the limit %d is negative: use a positive number, or 0 for all messages", req.Limit)
	case req.Whole && req.Role == ops.RoleWaiting:
		return nil, errors.New("waiting retries belong to one topic: remove whole")
	case req.Patch != "":
		if req.patch, err = mergepatch.Parse([]byte(req.Patch)); err != nil {
			return nil, err
		}
	}
	if err := req.resolveTimes(); err != nil {
		return nil, err
	}
	var given map[string]json.RawMessage
	if err := json.Unmarshal(bytes.ToLower(body), &given); err != nil {
		return nil, err
	}

	for _, field := range req.Fields() {
		if !req.Action.onlyShows() && given[field.Key] != nil && len(field.Values()) == 0 {
			return nil, fmt.Errorf("the filter %q is empty: give it a value", field.Key)
		}
	}
	ids, err := ops.ParseIDs([]byte(req.IDList))
	if err != nil && given["id_list"] != nil {
		return nil, err
	}
	req.IDs = append(req.IDs, ids...)
	// Pass nil as the function that aborts the scan. Only a filter with a Where expression calls it, and the page does
	// not offer Where.
	return req.Filter(ctx, nil)
}

func (req *jobRequest) resolveTimes() error {
	now := time.Now()
	var zone *time.Location
	if known, err := time.LoadLocation(req.Zone); err == nil && req.Zone != "" {
		now, zone = now.In(known), known
	}
	req.OlderThan = ops.EndOfRange(req.NewerThan, req.OlderThan, now, zone)

	var instants []time.Time
	for _, text := range []*string{&req.NewerThan, &req.OlderThan} {
		if *text == "" {
			continue
		}
		at, err := ops.ParseTimeOrAge(*text, now, zone)
		if err != nil {
			return fmt.Errorf("the time %w", err)
		}
		at = at.Truncate(time.Millisecond) // a link has no more
		*text = at.UTC().Format(time.RFC3339Nano)
		instants = append(instants, at.In(now.Location()))
	}
	if len(instants) == 2 && !instants[0].Before(instants[1]) {
		return fmt.Errorf(`"Failed from" (%s) is not before "until" (%s), so no message can match: change one of them`,
			instants[0].Format(time.DateTime), instants[1].Format(time.DateTime))
	}
	return nil
}

// describeIDs names the first ids of a list.
func describeIDs(ids []string) string {
	sample, more := ops.SampleIDs(ids, len(ids))
	return topology.QuotedList(sample) + more
}

// moveOptions describes the request's replay, retry or dead-lettering.
func (req *jobRequest) moveOptions() ops.MoveOptions {
	isDeadLetter := req.Action == actionDeadLetter
	return ops.MoveOptions{Replay: !isDeadLetter, DeadLetter: isDeadLetter, Queue: req.To, Patch: req.patch}
}
