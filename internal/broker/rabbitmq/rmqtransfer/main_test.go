package rmqtransfer

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestMain(m *testing.M) {
	rmqtest.SetDefaultParallelism(8) // the tests mostly wait for the broker
	m.Run()
}
