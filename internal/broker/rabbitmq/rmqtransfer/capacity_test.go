package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestNothingOverflowsUnderLivePublishers: all messages fit when the run begins, but other clients publish to the
// target too.
func TestNothingOverflowsUnderLivePublishers(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			const most, waiting = 40, 30
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			limited := amqp091.Table{"x-max-length": most}
			for key, value := range args {
				limited[key] = value
			}
			y.declare("to", limited)
			y.fill("from", waiting)
			others := 0
			s := Selection{Filter: func(*amqp091.Delivery) bool { // publishes a message for each moved message
				rmqtest.Publish(t, y.b, y.vhost, "", "to", amqp091.Publishing{MessageId: fmt.Sprint("other", others)})
				others++
				return true
			}}
			r, err := y.open("from", nil, topology.Arguments{rmqtopology.ArgMaxLength: int64(most)}).Run(t.Context(), toWork, s)
			if err != nil || r.Moved == 0 || r.Missed != waiting-r.Moved || r.Missed == 0 {
				t.Errorf("%+v, %v", r, err)
			}
			if left, there := rmqtest.Depth(t, y.b, y.vhost, "from"), rmqtest.Depth(t, y.b, y.vhost, "to"); left+there != waiting+others || left != waiting-r.Moved {
				t.Errorf("%d messages are left and %d there, of %d and %d others; %d were moved", left, there, waiting, others, r.Moved)
			}
		})
	}
}

func TestNeedsManagement(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", nil)
	y.fill("from", 2)
	q := y.open("from", nil, nil)
	q.cfg.NeedsManagement = true
	q.cfg.Management = func(context.Context) (Management, error) { return nil, errors.New("it is down") }
	if r, err := q.Run(t.Context(), toWork, Selection{}); !errors.Is(err, ErrUnchecked) {
		t.Errorf("%+v, %v", r, err)
	}
	if left := rmqtest.Depth(t, y.b, y.vhost, "from"); left != 2 {
		t.Errorf("%d messages are left, want 2", left)
	}
}
