package rmqadmin

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestLiveProbeIsRecreatedAtOnce(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	for range 3 {
		makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
		testkit.Must(t, c.RequireLeaders(t.Context(), vhost, "q"))
		testkit.Must(t, c.DeleteProbe(t.Context(), vhost, "q"))
		if delay := c.remainingDelay(vhost, "q"); delay > 0 {
			t.Errorf("the next declaration waits %s", delay)
		}
	}
}
