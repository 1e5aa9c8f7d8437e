package publisher_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func numberedHeaders(n int) map[string]any {
	headers := map[string]any{}
	for i := range n {
		headers[fmt.Sprint("h", i)] = "x"
	}
	return headers
}

func TestFieldsNeverStopAMessage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		out                           redeliver.Outgoing
		isCarried, isNamed, isRefused bool
	}{
		"no fields":       {out: redeliver.Outgoing{Headers: numberedHeaders(9)}},
		"inherited":       {out: redeliver.Outgoing{Headers: map[string]any{topology.HeaderFields: "type=old"}}},
		"last attribute":  {out: redeliver.Outgoing{Headers: numberedHeaders(8), Type: "paid"}, isCarried: true},
		"no attribute":    {out: redeliver.Outgoing{Headers: numberedHeaders(9), Type: "paid"}, isNamed: true},
		"invalid in full": {out: redeliver.Outgoing{Headers: numberedHeaders(10), Type: "paid"}, isRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log bytes.Buffer
			m := redelivertest.Manifest(t, redelivertest.Topic{Broker: "sqs"})
			b := redelivertest.New(t, m)
			p := b.Publisher(redeliver.PublisherConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			c.out.Body = []byte("x")
			err := p.Publish(t.Context(), c.out, c.out)
			if isNamed := strings.Count(log.String(), "fields=[type]") == 1; isNamed != c.isNamed {
				t.Errorf("the log is %q", log.String())
			}
			if c.isRefused {
				failures(t, err)
				return
			}
			testkit.Must(t, err)
			stored := b.Messages(topology.ManifestOf(m).WorkQueue.Name)
			if len(stored) != 2 || (stored[0].Headers[topology.HeaderFields] != nil) != c.isCarried ||
				(stored[0].Type == "paid") != c.isCarried {
				t.Errorf("the queue has %+v", stored)
			}
		})
	}
}

func TestTestBrokerKeepsProperties(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "sqs", "nats", "redis", "kafka"} {
		m := redelivertest.Manifest(t, redelivertest.Topic{Broker: broker})
		b := redelivertest.New(t, m)
		b.Publish(redeliver.Message{Body: []byte("x"), Type: "paid"})
		if got := b.Messages(topology.ManifestOf(m).WorkQueue.Name); len(got) != 1 || got[0].Type != "paid" {
			t.Errorf("%s has %+v", broker, got)
		}
	}
}
