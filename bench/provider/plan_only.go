package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// planRounds is how often -plan-only plans with each provider. The fastest plan of each counts.
const planRounds = 2

// topicName is the name that [configuration] gives a topic.
func topicName(i int) string { return fmt.Sprintf("topic-%04d", i) }

// comparePlans measures only a plan without changes, with the real provider and with the idle provider, which does
// nothing.
func comparePlans(
	ctx context.Context, o options, b *rabbit.Broker, dir, idleProgram string, recorder *rabbit.Proxy,
) (_ []harness.Figure, err error) {
	vhost := vhostPrefix + "plan"
	if err := b.MakeVHost(ctx, vhost); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.DeleteVHost(ctx, vhost)) }()
	state, err := seed(ctx, o, b, filepath.Join(dir, "seed"), vhost, recorder)
	if err != nil {
		return nil, fmt.Errorf("creating the topics: %w", err)
	}
	withProvider, err := newTerraform(o, b, filepath.Join(dir, "real"), o.provider, vhost, recorder)
	if err != nil {
		return nil, err
	}
	idle, err := newTerraform(o, b, filepath.Join(dir, "idle"), idleProgram, vhost, nil)
	if err != nil {
		return nil, err
	}
	idle.env = append(idle.env, envStates+"="+idle.statePath())
	var cases []harness.Case[phase]
	for _, t := range []*terraform{withProvider, idle} {
		if err := os.WriteFile(t.statePath(), state, 0o600); err != nil {
			return nil, fmt.Errorf("writing the state: %w", err)
		}
		if _, err := t.run(ctx, "get"); err != nil {
			return nil, err
		}
		cases = append(cases, harness.Case[phase]{Name: "a plan", Run: func(ctx context.Context) (phase, error) {
			return t.run(ctx, "plan", "-detailed-exitcode") // a change is an error
		}})
	}
	plans, err := harness.Rounds(ctx, harness.Options{Runs: planRounds}, cases...)
	if err != nil {
		return nil, err
	}
	byTime := func(a, b phase) int { return cmp.Compare(a.elapsed, b.elapsed) }
	plan, idleSeconds := slices.MinFunc(plans[0], byTime), slices.MinFunc(plans[1], byTime).elapsed.Seconds()
	return []harness.Figure{
		harness.Single("plan_wall", "s; baseline: terraform's own time", plan.elapsed.Seconds(), idleSeconds).
			AtMost(goalRatio * idleSeconds),
		harness.Single("plan_requests", "requests", float64(len(plan.requests)), 0).AtMost(goalRequests),
		harness.Single("peak_memory", "bytes", withProvider.peakMemory, idle.peakMemory),
	}, nil
}

func (t *terraform) statePath() string { return filepath.Join(t.dir, "terraform.tfstate") }

// seed applies the first topic and creates the others with copies of its requests. It returns the Terraform state of
// all topics.
func seed(
	ctx context.Context, o options, b *rabbit.Broker, dir, vhost string, recorder *rabbit.Proxy,
) ([]byte, error) {
	oneTopic := o
	oneTopic.topics = 1
	t, err := newTerraform(oneTopic, b, dir, o.provider, vhost, recorder)
	if err != nil {
		return nil, err
	}
	if _, err := t.run(ctx, "get"); err != nil {
		return nil, err
	}
	firstApply, err := t.run(ctx, "apply", "-auto-approve")
	if err != nil {
		return nil, err
	}
	var copies phase
	for i := 1; i < o.topics; i++ {
		for _, r := range firstApply.requests {
			r.Path, r.Body = string(renameTopic([]byte(r.Path), i)), renameTopic(r.Body, i)
			copies.requests = append(copies.requests, r)
		}
	}
	_, err = sendWrites(ctx, b, o.parallelism, vhost, vhost, copies, "exchanges", "queues", "bindings", "policies")
	if err != nil {
		return nil, err
	}
	state, err := os.ReadFile(t.statePath())
	if err != nil {
		return nil, err
	}
	return replicateState(state, o.topics)
}

// renameTopic replaces the first topic's name with that of topic i.
func renameTopic(text []byte, i int) []byte {
	return bytes.ReplaceAll(text, []byte(topicName(0)), []byte(topicName(i)))
}

// replicateState turns the state of the first topic into that of all topics.
func replicateState(text []byte, topics int) ([]byte, error) {
	var state map[string]json.RawMessage
	if err := json.Unmarshal(text, &state); err != nil {
		return nil, err
	}
	var first []json.RawMessage
	if err := json.Unmarshal(state["resources"], &first); err != nil {
		return nil, err
	}
	var all []json.RawMessage
	for i := range topics {
		for _, resource := range first {
			resource, err := withFingerprint(renameTopic(resource, i))
			if err != nil {
				return nil, err
			}
			all = append(all, resource)
		}
	}
	var err error
	if state["resources"], err = json.Marshal(all); err != nil {
		return nil, err
	}
	return json.MarshalIndent(state, "", "  ")
}

// withFingerprint corrects the fingerprint of a renamed resource's manifest, if it has one.
func withFingerprint(resource []byte) ([]byte, error) {
	var r struct {
		Instances [1]struct{ Attributes struct{ Manifest string } }
	}
	if err := json.Unmarshal(resource, &r); err != nil || r.Instances[0].Attributes.Manifest == "" {
		return resource, err
	}
	var m topology.Manifest
	if err := json.Unmarshal([]byte(r.Instances[0].Attributes.Manifest), &m); err != nil {
		return nil, err
	}
	return bytes.ReplaceAll(resource, []byte(m.Fingerprint), []byte(m.Digest())), nil
}
