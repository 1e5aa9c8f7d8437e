package redelivertest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// The manifest of a real loop names an exchange whose bindings it does not know.
func TestLoopThroughAnExchange(t *testing.T) {
	t.Parallel()
	route := topology.Arguments{rmqtopology.ArgDeadLetterExchange: "dlx"}
	doc, err := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: "mail", VHost: "/", Convention: topology.Custom},
		DeadLetterQueue: "failed",
		Retry:           topology.RetryPolicy{Strategy: topology.DeadLetterLoop, MaxRetries: 2},
		Extra:           map[topology.Role]topology.Arguments{topology.RoleWork: route},
	}.WithExampleHolds([]time.Duration{time.Minute}).Manifest()
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := redeliver.ParseManifest(doc.Encode())
	if err != nil {
		t.Fatal(err)
	}
	b := redelivertest.New(t, manifest)
	start := b.Now()
	var waited []time.Duration
	handler := redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		waited = append(waited, b.Now().Sub(start))
		return redeliver.Retry(errors.New("down"))
	})
	c := b.Consume(redeliver.Config{}, handler)
	b.Publish(redeliver.Message{})
	b.Advance(time.Hour)
	if s := c.Stats(); !slices.Equal(waited, []time.Duration{0, time.Minute, 2 * time.Minute}) || s.Republished != 2 {
		t.Errorf("handled after %v; %+v", waited, s)
	}
}
