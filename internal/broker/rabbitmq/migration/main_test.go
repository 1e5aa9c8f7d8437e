package migration

import (
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(12) // most of their time they wait for the broker's statistics
	os.Exit(m.Run())
}
