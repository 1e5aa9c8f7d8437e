package rmqadmin

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestLiveStats(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeQueue(t, c, vhost, "classic", rmqtopology.Classic, nil)
	makeQueue(t, c, vhost, "quorum", rmqtopology.Quorum, nil)
	made := time.Now().Add(-time.Hour).Truncate(time.Second)
	ch := rmqtest.Channel(t, b, vhost) // it stays open: the broker can drop the rates of a channel that has closed
	for _, queue := range []string{"classic", "quorum"} {
		for _, m := range []amqp091.Publishing{{Timestamp: made}, {}} {
			testkit.Must(t, ch.PublishWithContext(t.Context(), "", queue, false, false, m))
		}
	}
	testkit.Must(t, ch.Qos(1, 0, false))
	if _, err := ch.Consume("quorum", "", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, func() (bool, string) {
		classic, err := c.Stats(t.Context(), vhost, "classic")
		testkit.Must(t, err)
		quorum, err := c.Stats(t.Context(), vhost, "quorum")
		testkit.Must(t, err)
		known := func(s Stats) bool {
			return s.State == "running" && s.Messages != nil && *s.Messages == 2 && s.Ready != nil && s.Unacknowledged != nil && s.Consumers != nil && s.In != nil
		}
		return known(classic) && *classic.Ready == 2 && classic.Oldest.Equal(made) &&
			known(quorum) && *quorum.Unacknowledged == 1 && *quorum.Consumers == 1 && quorum.Out != nil && quorum.Oldest.IsZero(), fmt.Sprintf("%+v, %+v", classic, quorum)
	})
	if _, err := c.Stats(t.Context(), vhost, "none"); !errors.Is(err, ErrNotFound) {
		t.Errorf("of a queue that is not there: %v", err)
	}
}

func TestLiveIsEmpty(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeQueue(t, c, vhost, "classic", rmqtopology.Classic, nil)
	makeQueue(t, c, vhost, "quorum", rmqtopology.Quorum, nil)
	ch := rmqtest.Channel(t, b, vhost)
	for _, want := range []bool{true, false} {
		for _, queue := range []string{"classic", "quorum"} {
			testkit.WaitFor(t, func() (bool, string) {
				return c.View().IsEmpty(t.Context(), vhost, queue) == want, fmt.Sprintf("%s: want %t", queue, want)
			})
			testkit.Must(t, ch.PublishWithContext(t.Context(), "", queue, false, false, amqp091.Publishing{}))
		}
	}
}
