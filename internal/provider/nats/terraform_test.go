package nats_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/terraform-exec/tfexec"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6/tf6server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
	"github.com/redeliver/terraform-provider-redeliver/internal/testtier"
)

// TestMain keeps the developer's brokers away from the provider, which runs in this process, and turns its logs off.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "REDELIVER_NATS_") || strings.HasPrefix(name, "REDELIVER_RABBITMQ_") {
			_ = os.Unsetenv(name)
		}
	}
	_ = os.Setenv("TF_LOG_SDK", "OFF")
	_ = os.Setenv("TF_LOG_PROVIDER_REDELIVER", "OFF")
	m.Run()
}

// workspace is a directory in which the real Terraform runs against a server of its own.
type workspace struct {
	t        *testing.T
	dir, bin string
	server   *natstest.Server
	js       jetstream.JetStream
	// provider is the body of the provider block.
	provider string
}

func newWorkspace(t *testing.T, opts natstest.Options) *workspace {
	t.Helper()
	w := &workspace{t: t, dir: t.TempDir(), bin: os.Getenv("TF_ACC_TERRAFORM_PATH")}
	if w.bin == "" {
		t.Skip("no TF_ACC_TERRAFORM_PATH: run make test")
	}
	w.server = natstest.New(t, opts)
	if !opts.NoUsers {
		_, w.js = w.server.Connect(t)
		w.provider = `nats = { url = "` + w.server.URL() + `" }`
	}
	return w
}

// quick starts a parallel test on one server.
func quick(t *testing.T) *workspace {
	t.Helper()
	t.Parallel()
	return newWorkspace(t, natstest.Options{})
}

// full is quick for the full tier.
func full(t *testing.T) *workspace {
	t.Helper()
	testtier.Full(t)
	return quick(t)
}

func (w *workspace) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workspace) write(name, content string) string {
	w.t.Helper()
	path := filepath.Join(w.dir, name)
	w.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (w *workspace) configure(resources ...string) *workspace {
	w.t.Helper()
	w.write("main.tf", `terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}
provider "redeliver" {
`+w.provider+"\n}\n"+strings.Join(resources, "\n"))
	return w
}

// run runs a command with a provider that this process serves.
func (w *workspace) run(succeeds bool, command string, args ...string) output {
	w.t.Helper()
	server, err := provider.NewServer("test")
	w.must(err)
	ctx, cancel := context.WithCancel(w.t.Context())
	attached, closed := make(chan *plugin.ReattachConfig), make(chan struct{})
	go func() {
		_ = tf6server.Serve(provider.Address, func() tfprotov6.ProviderServer { return server },
			tf6server.WithDebug(ctx, attached, closed), tf6server.WithGoPluginLogger(hclog.NewNullLogger()), tf6server.WithoutLogStderrOverride())
	}()
	at := <-attached
	defer func() { cancel(); <-closed }()
	where := tfexec.ReattachConfig{
		Protocol: string(at.Protocol), ProtocolVersion: at.ProtocolVersion, Pid: at.Pid, Test: at.Test,
		Addr: tfexec.ReattachConfigAddr{Network: at.Addr.Network(), String: at.Addr.String()},
	}
	reattach, err := json.Marshal(map[string]tfexec.ReattachConfig{provider.Address: where, "registry.opentofu.org/redeliver/redeliver": where})
	w.must(err)
	cmd := exec.CommandContext(ctx, w.bin, slices.Concat([]string{command, "-no-color"}, args)...)
	cmd.Dir, cmd.Env = w.dir, []string{"CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "TF_INPUT=0", "HOME=" + w.dir, "TF_REATTACH_PROVIDERS=" + string(reattach)}
	out, err := cmd.CombinedOutput()
	if (err == nil) != succeeds {
		w.t.Fatalf("%s %v: %v, want success = %v\n%s", command, args, err, succeeds, out)
	}
	return output{w.t, string(out)}
}

func (w *workspace) apply(args ...string) output {
	w.t.Helper()
	return w.run(true, "apply", append([]string{"-auto-approve"}, args...)...)
}

func (w *workspace) planFails(args ...string) output {
	w.t.Helper()
	return w.run(false, "plan", args...)
}

func (w *workspace) planIsEmpty() output {
	w.t.Helper()
	return w.run(true, "plan", "-detailed-exitcode")
}

// output is what a command printed. Terraform wraps lines, so all white space compares as equal.
type output struct {
	t    *testing.T
	text string
}

func (o output) contains(text string) bool {
	return strings.Contains(strings.Join(strings.Fields(o.text), " "), text)
}

func (o output) says(texts ...string) output {
	o.t.Helper()
	if missing := slices.DeleteFunc(texts, o.contains); len(missing) > 0 {
		o.t.Errorf("expected %q in:\n%s", missing, o.text)
	}
	return o
}

func (o output) omits(texts ...string) output {
	o.t.Helper()
	if i := slices.IndexFunc(texts, o.contains); i >= 0 {
		o.t.Errorf("did not expect %q in:\n%s", texts[i], o.text)
	}
	return o
}

func block(kind, label string, lines ...string) string {
	return `resource "redeliver_nats_` + kind + `" "` + label + "\" {\n" + strings.Join(lines, "\n") + "\n}\n"
}

// topic is a topic without retries or a dead-letter queue.
func topic(name string, lines ...string) string {
	return block("topic", name, append(lines, `name = "`+name+`"`, "allow_message_loss = true", "retry = { max_retries = 0 }")...)
}

func dlq(lines ...string) string {
	return block("dead_letter_queue", "orders", append(lines, `topic = "orders"`)...)
}

// orders is a topic that refers to dlq.
func orders(lines ...string) string {
	return block("topic", "orders", append(lines, `name = "orders"`, `retry = { delays = ["30s"] }`, "dead_letter_queue = redeliver_nats_dead_letter_queue.orders.name")...)
}

func importing(address, id string) string {
	return "import {\nto = redeliver_nats_" + address + "\nid = \"" + id + "\"\n}\n"
}

// stream creates a stream, by default with the subjects NAME.>.
func (w *workspace) stream(config jetstream.StreamConfig) {
	w.t.Helper()
	if config.Subjects == nil {
		config.Subjects = []string{config.Name + ".>"}
	}
	_, err := w.js.CreateStream(w.t.Context(), config)
	w.must(err)
}

func (w *workspace) consumer(stream string, config jetstream.ConsumerConfig) {
	w.t.Helper()
	_, err := w.js.CreateConsumer(w.t.Context(), stream, config)
	w.must(err)
}

func (w *workspace) info(name string) *jetstream.StreamInfo {
	w.t.Helper()
	stream, err := w.js.Stream(w.t.Context(), name)
	w.must(err)
	return stream.CachedInfo()
}

func (w *workspace) changeStream(name string, change func(*jetstream.StreamConfig)) {
	w.t.Helper()
	config := w.info(name).Config
	change(&config)
	_, err := w.js.UpdateStream(w.t.Context(), config)
	w.must(err)
}

func (w *workspace) changeConsumer(stream, name string, change func(*jetstream.ConsumerConfig)) {
	w.t.Helper()
	consumer, err := w.js.Consumer(w.t.Context(), stream, name)
	w.must(err)
	config := consumer.CachedInfo().Config
	change(&config)
	_, err = w.js.UpdateConsumer(w.t.Context(), stream, config)
	w.must(err)
}

func (w *workspace) publish(subjects ...string) {
	w.t.Helper()
	for _, subject := range subjects {
		_, err := w.js.Publish(w.t.Context(), subject, []byte("body"))
		w.must(err)
	}
}

// next receives a message and leaves it unacked.
func (w *workspace) next(stream, name string) jetstream.Msg {
	w.t.Helper()
	consumer, err := w.js.Consumer(w.t.Context(), stream, name)
	w.must(err)
	msg, err := consumer.Next(jetstream.FetchMaxWait(time.Minute))
	w.must(err)
	return msg
}

// holds checks the names of all streams, and the number of messages in each.
func (w *workspace) holds(want map[string]uint64) {
	w.t.Helper()
	got, list := map[string]uint64{}, w.js.ListStreams(w.t.Context())
	for info := range list.Info() {
		got[info.Config.Name] = info.State.Msgs
	}
	if w.must(list.Err()); !maps.Equal(got, want) {
		w.t.Errorf("the streams hold %v, want %v", got, want)
	}
}
