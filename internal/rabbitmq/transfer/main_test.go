package transfer

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/brokertest"
)

func TestMain(m *testing.M) {
	brokertest.AtOnce(8) // most of their time they wait for the broker
	m.Run()
}
