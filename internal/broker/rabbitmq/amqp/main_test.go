package amqp

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestMain(m *testing.M) {
	rmqtest.SetDefaultParallelism(8) // most of their time they wait for the broker
	m.Run()
}
