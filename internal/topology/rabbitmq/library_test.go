package rabbitmq

import (
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/topologytest"
)

// RabbitKit numbers its hold queues, so its delays may repeat or fall.
func TestRabbitKitDelaysInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, delays := range []string{"5s 5s 5s", "30s 5s 2m", strings.Repeat("5s ", 12)} {
		s := plain(t, topology.RabbitKit)
		s.HoldDelays = topologytest.Durations(t, delays)
		objects, err := s.Build()
		if err != nil {
			t.Fatalf("%s: %v", delays, err)
		}
		if _, err := own.Decode(manifestOf(t, s).Encode()); err != nil {
			t.Errorf("%s: %v", delays, err)
		}
		if got, _ := s.RecogniseLadder(objects.Queues); !reflect.DeepEqual(got, objects.HoldRefs()) {
			t.Errorf("%s: recognised %v, want %v", delays, got, objects.HoldRefs())
		}
	}
}
