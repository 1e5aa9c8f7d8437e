package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// planRounds is how often -plan-only plans with each provider. The fastest plan of each counts.
const planRounds = 2

// topicName is the name that [configuration] gives a topic.
func topicName(i int) string { return fmt.Sprintf("topic-%04d", i) }

// comparePlans measures only a plan without changes, with the real provider and with the idle provider, which does
// nothing.
func comparePlans(
	ctx context.Context, o options, out, progress io.Writer, b *broker, dir, idleProgram string, recorder *proxy,
) (err error) {
	vhost := vhostPrefix + "plan"
	if err := b.makeVHost(ctx, vhost); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.deleteVHost(ctx, vhost)) }()
	state, err := seed(ctx, o, b, filepath.Join(dir, "seed"), vhost, recorder)
	if err != nil {
		return fmt.Errorf("creating the topics: %w", err)
	}
	withProvider, err := newTerraform(o, b, filepath.Join(dir, "real"), o.provider, vhost, recorder)
	if err != nil {
		return err
	}
	idle, err := newTerraform(o, b, filepath.Join(dir, "idle"), idleProgram, vhost, nil)
	if err != nil {
		return err
	}
	idle.env = append(idle.env, envStates+"="+idle.statePath())
	runners := []*terraform{withProvider, idle}
	for _, t := range runners {
		if err := os.WriteFile(t.statePath(), state, 0o600); err != nil {
			return fmt.Errorf("writing the state: %w", err)
		}
		if _, err := t.run(ctx, "get"); err != nil {
			return err
		}
	}
	fastest := map[*terraform]phase{}
	for round := range planRounds {
		for _, t := range runners {
			p, err := t.run(ctx, "plan", "-detailed-exitcode") // a change is an error
			if err != nil {
				return err
			}
			fmt.Fprintf(progress, "bench-provider: plan, %s: %.1f s (%.1f s of CPU), load average %s\n",
				filepath.Base(t.dir), p.elapsed.Seconds(), p.cpu.Seconds(), results.LoadAverage())
			if round == 0 || p.elapsed < fastest[t].elapsed {
				fastest[t] = p
			}
		}
	}
	realSeconds, idleSeconds := fastest[withProvider].elapsed.Seconds(), fastest[idle].elapsed.Seconds()
	_, err = fmt.Fprintf(out, "\nRabbitMQ %s, %d topics: the plan takes %.1f s, %d requests and %d MiB.\n"+
		"That is %.2f times terraform's own %.1f s (%s).\n",
		b.version, o.topics, realSeconds, len(fastest[withProvider].requests), withProvider.peakMemory>>20,
		realSeconds/idleSeconds, idleSeconds, verdict(realSeconds/idleSeconds, goalRatio, "%.1f"))
	return err
}

func (t *terraform) statePath() string { return filepath.Join(t.dir, "terraform.tfstate") }

// seed applies the first topic and creates the others with copies of its requests. It returns the Terraform state of
// all topics.
func seed(ctx context.Context, o options, b *broker, dir, vhost string, recorder *proxy) ([]byte, error) {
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
			r.path, r.body = string(renameTopic([]byte(r.path), i)), renameTopic(r.body, i)
			copies.requests = append(copies.requests, r)
		}
	}
	_, err = b.sendWrites(ctx, o.parallelism, vhost, vhost, copies, "exchanges", "queues", "bindings", "policies")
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
