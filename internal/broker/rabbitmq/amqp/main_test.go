package amqp

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(8) // most of their time they wait for the broker
	m.Run()
}
