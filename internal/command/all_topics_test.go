package command_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestAllTopicsUnderALimitOfConnections starts at two connections, which the replay of one queue needs.
func TestAllTopicsUnderALimitOfConnections(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{2, 5, 100} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			b := setup(t)
			topics := numbered("topic", 9)
			ids := numbered("m", 20)
			for _, topic := range topics {
				b.provision(b.spec(func(s *rmqtopology.Spec) {
					s.Topic = topic
					s.DeadLetterQueue = topic + "-dlq"
				}))
				b.publish(topic+"-dlq", ids...)
			}

			user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "monitoring")
			path := "/api/user-limits/" + url.PathEscape(user) + "/max-connections"
			status, answer := rmqtest.Request(t, b.broker, http.MethodPut, path, map[string]int{"value": limit})
			if status >= http.StatusMultipleChoices {
				t.Fatalf("setting the limit: %s", answer)
			}
			b.as(user, password)

			b.run("dlq", "summary", "--all-topics", ".", "-o", "json").exits(0).says(`"matched": 180`)
			replay := b.run("dlq", "replay", "--all-topics", ".", "--yes", "-o", "json").exits(0).says(`"moved": 180`)

			var reported []string
			for _, c := range decoded[ops.SetReport](replay).Topics {
				reported = append(reported, c.Topic)
			}
			if !slices.Equal(reported, topics) {
				t.Errorf("the report has the topics %q", reported)
			}

			for _, topic := range topics {
				b.waitDepth(topic+"-dlq", 0)
				if got := b.drained(topic); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(ids))) {
					t.Errorf("queue %s has %q", topic, got)
				}
			}
		})
	}
}
