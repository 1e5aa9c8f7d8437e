package nats_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func TestTLS(t *testing.T) {
	t.Parallel()
	pair := testcert.New(t)
	o := newTopicOn(t, natstest.New(t, natstest.Options{ // only the administrator connects without TLS
		Config: fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %[1]q, verify: true, timeout: 60 }\nallow_non_tls: true", pair.CertFile, pair.KeyFile),
	}), orders())
	secure := func(role topology.AccessRole) nats.Config {
		cfg := o.config(role)
		cfg.TLS, cfg.Handler = pair.Client, always(redeliver.Reject(errBoom))
		return cfg
	}
	publisher, err := nats.OpenPublisher(t.Context(), secure(topology.AccessPublisher))
	testkit.Must(t, err)
	testkit.Must(t, errors.Join(publisher.Publish(t.Context(), redeliver.Outgoing{ID: "a"}), publisher.Close()))
	cfg := secure(topology.AccessConsumer)
	c := o.run(nats.Open(t.Context(), cfg))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 1 })
	testkit.Must(t, c.Close())
	if r, err := nats.Replay(t.Context(), secure(topology.AccessOperator), redeliver.ReplayOptions{}); err != nil || r.Replayed != 1 {
		t.Errorf("%v, error %v", r, err)
	}
	testkit.WaitFor(t, func() (bool, string) { return o.left() == 1, "the replayed message is not pending" })
	cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	o.refuses(cfg, redeliver.ErrUnreachable, "certificate")
}
