package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

// tiers is the number of hold queues of a topic. queuesPerTopic adds the work, dead-letter and parked queues.
// resourcesPerTopic counts the topic's Terraform resources.
const (
	tiers             = 3
	queuesPerTopic    = 3 + tiers
	resourcesPerTopic = 4
)

// configuration describes the estate, which is the set of all measured topics, with one module instance per topic, as
// large configurations do. With for_each on the resources themselves, Terraform (1.11) evaluates all instances of a
// resource for every reference to it, which takes minutes here.
const configuration = `
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = %[2]q }
}

module "topic" {
  source   = "./topic"
  for_each = toset([for i in range(%[1]d) : format("topic-%%04d", i)])
  name     = each.key
}
`

// module is the Terraform module for one topic.
const module = `
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "name" {
  type = string
}

resource "redeliver_rabbitmq_dead_letter_queue" "this" {
  topic = var.name
}

resource "redeliver_rabbitmq_parked_queue" "this" {
  topic = var.name
}

resource "redeliver_rabbitmq_hold_ladder" "this" {
  topic  = var.name
  delays = ["5s", "30s", "2m"]
}

resource "redeliver_rabbitmq_topic" "this" {
  name              = var.name
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.this.name
  parked_queue      = redeliver_rabbitmq_parked_queue.this.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.this.queues
  park              = "publish"
  retry             = { strategy = "republish" }
}
`

// measurement holds the cost of applying, planning and destroying an estate.
type measurement struct {
	vhost                string
	apply, plan, destroy phase
	// destroyWithoutAMQP is a destroy for which no AMQP endpoint is configured.
	destroyWithoutAMQP phase
	peakMemory         float64 // the largest resident memory of a provider process, in bytes
}

// phase is one run of terraform.
type phase struct {
	elapsed, cpu time.Duration // cpu is the CPU time of terraform and its providers
	requests     []rabbit.Request
}

// envAMQP is where the provider reads its AMQP endpoints.
const envAMQP = "REDELIVER_RABBITMQ_AMQP_ENDPOINTS"

// requestSummary lists how many requests of each kind there were.
func (p phase) requestSummary() string {
	counts := map[string]int{}
	for _, r := range p.requests {
		path, _, _ := strings.Cut(r.Path, "?")
		parts := strings.Split(strings.TrimPrefix(path, "/api/"), "/")
		kind := r.Method + " " + parts[0]
		if len(parts) > 2 { // the segments after an object's name distinguish its bindings from the object
			kind += "/VHOST/NAME"
			for _, part := range parts[3:] {
				if part == "bindings" || part == "source" || part == "destination" {
					kind += "/" + part
				}
			}
		}
		counts[kind]++
	}
	var text strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&text, "\n  %6d %s", counts[kind], kind)
	}
	return text.String()
}

// measure applies the estate, plans it again and destroys it, with program as the provider. It saves the applied state
// to stateFile.
//
// If recorder is nil, program must be the idle provider, a stub that only returns the resources that an earlier call
// saved to stateFile. No broker is used then, and the destroy is skipped.
func measure(
	ctx context.Context, o options, b *rabbit.Broker, dir, program, stateFile string, recorder *rabbit.Proxy,
) (_ *measurement, err error) {
	m := &measurement{vhost: vhostPrefix + filepath.Base(dir)}
	t, err := newTerraform(o, b, dir, program, m.vhost, recorder)
	if err != nil {
		return nil, err
	}
	if recorder != nil {
		if err := b.MakeVHost(ctx, m.vhost); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, b.DeleteVHost(ctx, m.vhost)) }()
	} else {
		t.env = append(t.env, envStates+"="+stateFile)
	}
	var ignored phase
	for _, p := range []struct {
		result *phase
		args   []string
	}{
		{&ignored, []string{"get"}}, // for the module
		{&m.apply, []string{"apply", "-auto-approve"}},
		{&m.plan, []string{"plan", "-detailed-exitcode"}}, // a change is an error
		{&m.destroy, []string{"destroy", "-auto-approve"}},
		{&ignored, []string{"apply", "-auto-approve"}},
		{&m.destroyWithoutAMQP, []string{"destroy", "-auto-approve"}},
	} {
		switch {
		case m.plan.elapsed > 0 && (o.skipDestroy || recorder == nil), // no goal needs the idle destroy, the slowest step
			m.destroy.elapsed > 0 && !o.withoutAMQP:
			continue
		case p.result == &m.destroyWithoutAMQP:
			t.env = append(t.env, envAMQP+"=")
		}
		if *p.result, err = t.run(ctx, p.args...); err != nil {
			return nil, err
		}
		harness.Logf("%s: %.1f s (%.1f s of CPU), %d requests%s",
			p.args[0], p.result.elapsed.Seconds(), p.result.cpu.Seconds(), len(p.result.requests), p.result.requestSummary())
		if p.result == &m.apply && recorder != nil {
			if err := copyFile(stateFile, t.statePath()); err != nil {
				return nil, err
			}
		}
	}
	m.peakMemory = t.peakMemory
	return m, nil
}

func copyFile(to, from string) error {
	text, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, text, 0o600)
	}
	return err
}

// terraform runs the Terraform CLI in its own working directory.
type terraform struct {
	program, dir, plugin string
	parallelism          int
	env                  []string
	recorder             *rabbit.Proxy
	peakMemory           float64
}

func newTerraform(o options, b *rabbit.Broker, dir, program, vhost string, recorder *rabbit.Proxy) (*terraform, error) {
	t := &terraform{
		program: o.terraform, dir: dir, plugin: filepath.Join(dir, "plugins", "terraform-provider-redeliver"),
		parallelism: o.parallelism, recorder: recorder,
	}
	topic := filepath.Join(dir, "topic")
	for _, subdir := range []string{filepath.Dir(t.plugin), topic} {
		if err := os.MkdirAll(subdir, 0o755); err != nil {
			return nil, fmt.Errorf("making a directory to work in: %w", err)
		}
	}
	if err := os.Symlink(program, t.plugin); err != nil {
		return nil, fmt.Errorf("making the provider known: %w", err)
	}
	rc := filepath.Join(dir, "cli.tfrc")
	overrides := fmt.Sprintf("provider_installation {\n  dev_overrides { \"redeliver/redeliver\" = %q }\n  direct {}\n}\n", filepath.Dir(t.plugin))
	for path, text := range map[string]string{
		rc: overrides, filepath.Join(dir, "main.tf"): fmt.Sprintf(configuration, o.topics, vhost), filepath.Join(topic, "main.tf"): module,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return nil, fmt.Errorf("writing the configuration: %w", err)
		}
	}
	t.env = append(os.Environ(), "TF_CLI_CONFIG_FILE="+rc, "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1",
		"REDELIVER_RABBITMQ_USERNAME="+b.Username, "REDELIVER_RABBITMQ_PASSWORD="+b.Password, envAMQP+"="+b.AMQP)
	if recorder != nil {
		t.env = append(t.env, "REDELIVER_RABBITMQ_ENDPOINTS="+recorder.URL)
	}
	return t, nil
}

func (t *terraform) run(ctx context.Context, args ...string) (phase, error) {
	t.recorder.TakeRequests()
	flags := []string{"-no-color"}
	if args[0] != "get" {
		flags = append(flags, "-input=false", "-compact-warnings", "-parallelism="+strconv.Itoa(t.parallelism))
	}
	args = slices.Concat(args[:1], flags, args[1:]) // a plan's file must come last
	cmd := exec.CommandContext(ctx, t.program, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.Dir, cmd.Env = t.dir, t.env
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	stop, watcherDone := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(watcherDone)
		t.watchMemory(stop)
	}()
	start := time.Now()
	err := cmd.Run()
	p := phase{elapsed: time.Since(start), requests: t.recorder.TakeRequests()}
	if state := cmd.ProcessState; state != nil {
		p.cpu = state.UserTime() + state.SystemTime()
	}
	close(stop)
	<-watcherDone
	if err != nil {
		text := out.String()
		err = fmt.Errorf("%s %s: %w\n%s", t.program, args[0], err, text[max(0, len(text)-2000):])
	}
	return p, err
}

// watchMemory notes the largest resident memory of the provider's processes, which terraform starts and ends.
func (t *terraform) watchMemory(stop <-chan struct{}) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			t.peakMemory = max(t.peakMemory, residentMemory(t.plugin))
		}
	}
}

// residentMemory is the largest high-water mark of the processes that run this program, in bytes.
func residentMemory(program string) (peak float64) {
	cmdlineFiles, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range cmdlineFiles {
		line, err := os.ReadFile(path)
		if err != nil || !strings.HasPrefix(string(line), program+"\x00") && string(line) != program {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path))) // the pattern matches only numbers
		peak = max(peak, harness.PeakMemory(pid))
	}
	return peak
}
