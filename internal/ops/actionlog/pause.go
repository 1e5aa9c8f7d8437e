package actionlog

import (
	"context"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Pause is [ops.Replicas.Pause], recorded as one run for each topic. It changes nothing if the log cannot be written.
func (l *Log) Pause(
	ctx context.Context, req Request, replicas ops.Replicas, manifests []topology.Manifest, o ops.PauseOptions,
) (ops.PauseResult, error) {
	if l == nil {
		return replicas.Pause(ctx, manifests, o)
	}
	if err := replicas.CheckPause(manifests, o); err != nil {
		return ops.PauseResult{}, err
	}

	if o.For > 0 {
		options := map[string][]string{"for": {topology.FormatDuration(o.For)}}
		maps.Copy(options, req.Options)
		req.Options = options
	}

	var runs []*run
	for _, m := range manifests {
		_, r := l.newRun(ctx, Line{Action: o.Action(), Request: req.WithQueue(m, m.WorkQueue.Name)})
		runs = append(runs, r)
		if err := r.start(); err != nil {
			return ops.PauseResult{}, endAll(runs, err)
		}
	}

	result, err := replicas.Pause(ctx, manifests, o)
	for i, topic := range result.Topics {
		r := runs[i]
		for _, in := range topic.Instances {
			r.line.Instances = append(r.line.Instances, in.Address)
		}
		for _, missed := range result.Missed {
			r.line.MissedInstances = append(r.line.MissedInstances, missed.Address)
		}
		r.isPartial = len(result.Missed) > 0 || len(topic.Instances) == 0
	}
	return result, endAll(runs, err)
}

// endAll ends the runs of one action. It returns the action's error together with the log's.
func endAll(runs []*run, actionErr error) error {
	result := actionErr
	for _, r := range runs {
		if err := r.end(actionErr); r.err != nil {
			result = err
		}
	}
	return result
}
