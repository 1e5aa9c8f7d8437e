package main

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/exampletest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestPublish(t *testing.T) {
	t.Parallel()
	vhost := exampletest.NewVHost(t)
	order := redeliver.Outgoing{Body: []byte(`{"id": "1"}`)}
	if err := run(t.Context(), vhost.PublisherURL(), vhost.Topic("orders"), order, order); err != nil {
		t.Fatal(err)
	}
	vhost.WaitDepth("orders", 2)
}
