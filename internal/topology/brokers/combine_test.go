package brokers

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestCombineIsLinear is not parallel, because it counts allocations.
func TestCombineIsLinear(t *testing.T) { //nolint:paralleltest // see above
	for broker, topic := range map[string]string{
		"rabbitmq": "payments", "sqs": "payments", "kafka": "payments", "nats": "mails",
	} {
		text, err := os.ReadFile("../../suites/compat/testdata/0bee47da/" + broker + "/manifests/" + topic + ".json")
		if err != nil {
			t.Fatal(err)
		}

		var grants []topology.Grant
		for i := range 100 {
			var m topology.Manifest
			renamed := strings.ReplaceAll(string(text), topic, fmt.Sprint(topic, i))
			if err := json.Unmarshal([]byte(renamed), &m); err != nil {
				t.Fatal(err)
			}
			g, err := All.Grant(m, topology.AccessOperator)
			if err != nil {
				t.Fatal(err)
			}
			grants = append(grants, g)
		}

		few := testing.AllocsPerRun(1, func() { All.Combine(grants[:25]) })
		many := testing.AllocsPerRun(1, func() { All.Combine(grants) })
		if many > 8*few {
			t.Errorf("%s: 25 topics take %v allocations, and 100 take %v", broker, few, many)
		}
	}
}
