package rmqtransport

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestParkingResumesAfterItsPause(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	_, err := rmqtest.Channel(t, b, vhost).QueueDeclare("parked", true, false, false, false, nil)
	testkit.Must(t, err)

	user, password := rmqtest.User(t, b, vhost, "^$", "^$", "^orders$")
	broker, err := NewBroker(Config{URL: b.AMQPURLAs(vhost, user, password), VHost: vhost, OptionalParkedQueue: "parked"})
	testkit.Must(t, err)
	p := NewPublisher(broker)
	defer p.Close(context.Background())

	target := &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: "parked"}, RoutingKey: "parked"}
	park := func() error {
		result := make(chan error, 1)
		p.Publish(consumer.Copy{Target: target, Message: &redeliver.Message{ID: "m"}}, func(err error) { result <- err })
		return <-result
	}
	if err := park(); !errors.Is(err, consumer.ErrMayNotPark) {
		t.Fatalf("without permission: %v", err)
	}

	status, answer := rmqtest.Request(t, b, http.MethodPut, "/api/permissions/"+vhost+"/"+user,
		map[string]string{"configure": "^$", "write": ".*", "read": "^orders$"})
	if status >= http.StatusMultipleChoices {
		t.Fatalf("granting the permission: %d %s", status, answer)
	}
	if err := park(); !errors.Is(err, consumer.ErrMayNotPark) {
		t.Fatalf("during the pause: %v", err)
	}

	p.parkRefusedAt.Add(-int64(parkPause))
	testkit.WaitFor(t, func() (bool, string) { // a newer broker closes the connection if permissions change
		return park() == nil, "the message is not parked"
	})
}
