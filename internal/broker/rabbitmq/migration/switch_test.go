package migration

import (
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestOneOfManyBindingsIsRefused fails one of the concurrent moves. No binding is lost, and the next run succeeds.
func TestOneOfManyBindingsIsRefused(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	o := y.options()
	for i := range 5 * concurrentRebinds {
		testkit.Must(t, o.Client.Bind(t.Context(), y.vhost, rmqtopology.Binding{
			Source: "topic", Destination: "orders", RoutingKey: "many.*." + strconv.Itoa(i),
		}))
	}
	y.bindings = y.bound(o.Client)

	g := newGate(t, y.b, 0, nil)
	var binds atomic.Int64
	g.answer = func(w http.ResponseWriter, r *http.Request) bool {
		isMove := r.Method == http.MethodPost && strings.Contains(r.URL.Path, "/e/topic/e/")
		if !isMove || binds.Add(1) != 2*concurrentRebinds {
			return false
		}
		http.Error(w, `{"error":"bad_request","reason":"refused"}`, http.StatusBadRequest)
		return true
	}
	refused := o
	refused.Client = y.client(g.management, g.amqp)
	if _, err := Run(t.Context(), refused); err == nil {
		t.Fatal("the run succeeded although a binding was refused")
	}
	y.settled(y.before())
	y.runTo(o)
	y.settled(y.after())
	for i := range 5 * concurrentRebinds {
		rmqtest.Publish(t, y.b, y.vhost, "topic", "many.x."+strconv.Itoa(i), amqp091.Publishing{})
	}
	rmqtest.WaitDepth(t, y.b, y.vhost, "orders", 5*concurrentRebinds)
}
