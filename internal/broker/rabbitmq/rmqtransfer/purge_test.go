package rmqtransfer

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestPurge(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, b)
			y.declare("dlq", args)
			y.fill("dlq", 7)
			q := y.open("dlq", nil, nil)
			if r, err := q.Purge(t.Context()); r.Found != 7 || r.Consumers != 0 || r.Moved != 7 || err != nil {
				t.Errorf("%+v, %v", r, err)
			}
			rmqtest.WaitDepth(t, b, y.vhost, "dlq", 0)
			if _, err := y.open("none", nil, nil).Purge(t.Context()); err == nil || !strings.Contains(err.Error(), `queue "none"`) {
				t.Errorf("of a queue that is not there: %v", err)
			}
		})
	}
}
