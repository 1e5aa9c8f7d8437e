package redis_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(6) // the tests mostly wait for the broker
	m.Run()
}
