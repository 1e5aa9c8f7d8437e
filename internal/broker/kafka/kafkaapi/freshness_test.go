package kafkaapi_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func TestHandshakeShowsHowMuchMetadataABrokerHas(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Shared(t)
	cfg := kafkaapi.Config{Brokers: cluster.Addresses(kafkatest.Plaintext)[:1]}
	offset := func() int64 {
		opts, offsets, err := kafkaapi.HandshakeOffsets(cfg)
		testkit.Must(t, err)
		client, err := kafkaapi.Dial(t.Context(), cfg, opts...)
		testkit.Must(t, err)
		client.Close()
		return offsets[cfg.Brokers[0]]
	}
	before := offset()
	cluster.CreateTopic(t, cluster.Name(t), 1, nil)
	if after := offset(); before <= 0 || after <= before {
		t.Errorf("the offset is %d before a new topic, and %d after it", before, after)
	}
}
