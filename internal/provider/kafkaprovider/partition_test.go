package kafkaprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

// A broker that is cut from its cluster still answers, and does not know the topics that were created since.
func TestBootstrapServerInTheMinority(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, kafkatest.New(t, kafkatest.Options{Nodes: 3, Partitionable: true}))
	addresses := w.cluster.Addresses(kafkatest.Plaintext)
	w.Must(w.cluster.Partition(1))
	w.client, w.adm = w.cluster.Admin(t)
	w.Provider = `kafka = { brokers = "` + addresses[0] + `" }`
	w.with(dlq("partitions = 1", "replication_factor = 3")).Apply()
	w.Run(true, "plan", "-destroy", "-out=destroy.tfplan").Omits("Warning")
	w.publish("@-dlq", 3, 0)
	w.Run(false, "apply", "destroy.tfplan").Says("holds 3 messages")
	w.PlanIsEmpty().Omits("Warning")
}
