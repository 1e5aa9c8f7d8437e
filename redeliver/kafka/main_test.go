package kafka_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for rebalances and delays
	m.Run()
}
