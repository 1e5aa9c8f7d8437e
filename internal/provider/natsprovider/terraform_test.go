package natsprovider_test

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	tftest.Main(m)
}

// workspace is a directory in which the real Terraform runs against a server of its own.
type workspace struct {
	*tftest.Workspace
	t      *testing.T
	server *natstest.Server
	conn   *natsapi.Conn
	js     jetstream.JetStream
}

func newWorkspace(t *testing.T, opts natstest.Options) *workspace {
	t.Helper()
	w := &workspace{Workspace: tftest.New(t), t: t}
	w.server = natstest.New(t, opts)
	if !opts.NoUsers {
		w.connect()
	}
	return w
}

func (w *workspace) connect() *workspace {
	w.t.Helper()
	w.conn, w.js = w.server.Connect(w.t)
	w.Provider = `nats = { url = "` + w.server.URL() + `" }`
	return w
}

// manifests are those in the state.
func (w *workspace) manifests() (manifests []topology.Manifest) {
	w.t.Helper()
	text, err := os.ReadFile(filepath.Join(w.Dir, "terraform.tfstate"))
	w.Must(err)
	var state struct {
		Resources []struct {
			Instances []struct{ Attributes struct{ Manifest string } }
		}
	}
	w.Must(json.Unmarshal(text, &state))
	for _, r := range state.Resources {
		if text := r.Instances[0].Attributes.Manifest; text != "" {
			m, err := brokers.All.Decode([]byte(text))
			w.Must(err)
			manifests = append(manifests, m)
		}
	}
	return manifests
}

// verify expects no drift from any manifest.
func (w *workspace) verify() {
	w.t.Helper()
	for _, m := range w.manifests() {
		report, err := natsadmin.Verify(w.t.Context(), w.conn, m)
		w.Must(err)
		for _, o := range report.Objects {
			if o.Status != verify.Present {
				w.t.Errorf("verify reports %+v", o)
			}
		}
	}
}

// setup starts a parallel test on one server.
func setup(t *testing.T) *workspace {
	t.Helper()
	t.Parallel()
	return newWorkspace(t, natstest.Options{})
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
	w.Must(err)
}

func (w *workspace) consumer(stream string, config jetstream.ConsumerConfig) {
	w.t.Helper()
	_, err := w.js.CreateConsumer(w.t.Context(), stream, config)
	w.Must(err)
}

func (w *workspace) info(name string) *jetstream.StreamInfo {
	w.t.Helper()
	stream, err := w.js.Stream(w.t.Context(), name)
	w.Must(err)
	return stream.CachedInfo()
}

func (w *workspace) changeStream(name string, change func(*jetstream.StreamConfig)) {
	w.t.Helper()
	config := w.info(name).Config
	change(&config)
	_, err := w.js.UpdateStream(w.t.Context(), config)
	w.Must(err)
}

func (w *workspace) changeConsumer(stream, name string, change func(*jetstream.ConsumerConfig)) {
	w.t.Helper()
	consumer, err := w.js.Consumer(w.t.Context(), stream, name)
	w.Must(err)
	config := consumer.CachedInfo().Config
	change(&config)
	_, err = w.js.UpdateConsumer(w.t.Context(), stream, config)
	w.Must(err)
}

func (w *workspace) publish(subjects ...string) {
	w.t.Helper()
	for _, subject := range subjects {
		_, err := w.js.Publish(w.t.Context(), subject, []byte("body"))
		w.Must(err)
	}
}

// next receives a message and leaves it unacked.
func (w *workspace) next(stream, name string) jetstream.Msg {
	w.t.Helper()
	consumer, err := w.js.Consumer(w.t.Context(), stream, name)
	w.Must(err)
	msg, err := consumer.Next(jetstream.FetchMaxWait(time.Minute))
	w.Must(err)
	return msg
}

// holds checks the names of all streams, and the number of messages in each.
func (w *workspace) holds(want map[string]uint64) {
	w.t.Helper()
	got, list := map[string]uint64{}, w.js.ListStreams(w.t.Context())
	for info := range list.Info() {
		got[info.Config.Name] = info.State.Msgs
	}
	if w.Must(list.Err()); !maps.Equal(got, want) {
		w.t.Errorf("the streams hold %v, want %v", got, want)
	}
}
