package sqsadmin

import (
	"slices"
	"strings"
	"testing"
)

// ElasticMQ has one set of queues, and names its own region whatever the request's is. AWS's ARNs stay as they are.
func TestRegionOfElasticMQ(t *testing.T) {
	t.Parallel()
	for server, region := range map[string]string{"pekko-http/1.2.0": "eu-west-1", "": "elasticmq"} {
		const arn = "arn:aws:sqs:elasticmq:000000000000:orders"
		s := newService(t, map[string][]answer{
			"GetQueueAttributes": {{server: server, body: map[string]map[string]string{"Attributes": {
				"QueueArn": arn, "RedrivePolicy": `{"deadLetterTargetArn":"` + arn + `-dlq","maxReceiveCount":3}`,
			}}}},
			"ListDeadLetterSourceQueues": {{body: map[string][]string{"queueUrls": {"orders"}}}},
		})
		want := strings.Replace(arn, "elasticmq", region, 1)
		live, err := s.client(new(lines)).Attributes(t.Context(), Address{URL: "orders", ARN: want})
		if target, _, _ := live.Attributes.RedriveTarget(); live.Attributes.ARN() != want || target != want+"-dlq" {
			t.Errorf("server %q: got %v, %v; want the region %s", server, live.Attributes, err, region)
		}
		sources, err := s.client(new(lines)).RedriveSources(t.Context(), Address{URL: "orders-dlq", ARN: want + "-dlq"})
		if !slices.Equal(sources, []string{want}) {
			t.Errorf("server %q: the sources are %v, %v; want %s", server, sources, err, want)
		}
	}
}
