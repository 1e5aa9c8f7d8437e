package nats_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(8) // the tests mostly wait for the broker
	m.Run()
}
