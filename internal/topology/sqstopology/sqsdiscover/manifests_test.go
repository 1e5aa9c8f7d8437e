package sqsdiscover_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology/sqsdiscover"
)

func TestManifests(t *testing.T) {
	t.Parallel()
	for want, targets := range map[string]map[string]string{ // each topic's queues, and each queue's redrive target
		"a a-dlq a-parked": {"a": "a-dlq", "a-dlq": "", "a-parked": ""},
		"a.fifo bin.fifo":  {"a.fifo": "bin.fifo", "bin.fifo": ""},
		"a bin; b bin":     {"a": "bin", "b": "bin", "bin": ""},
		"a; b bin":         {"a": "b", "b": "bin", "bin": ""},
		"a a-dlq; last":    {"a": "a-dlq", "a-dlq": "last", "last": ""},
		"a gone":           {"a": "gone"},
		"a; b":             {"a": "b", "b": "a"},
		"jobs; lambda-dlq": {"jobs": "", "lambda-dlq": ""},
	} {
		v := sqsdiscover.NewRegion()
		v.Where = sqstopology.Identity{Region: "eu-west-1", Account: "123456789012"}
		for name, target := range targets {
			v.Queues[name], v.URLs[name] = sqstopology.Attributes{}, v.Where.URL(name, "")
			if strings.HasSuffix(name, ".fifo") {
				v.Queues[name]["FifoQueue"] = "true"
			}
			if target != "" {
				v.Queues[name][sqstopology.AttrRedrivePolicy] = fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":3}`, v.Where.ARN(target))
			}
		}
		var got []string
		for _, m := range v.Manifests() {
			got = append(got, strings.Join(m.QueueNames(), " "))
		}
		if text := strings.Join(got, "; "); text != want {
			t.Errorf("got %q, want %q", text, want)
		}
	}
}
