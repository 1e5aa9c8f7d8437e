package rmqadmin

import (
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetDefaultParallelism(16) // the tests mostly wait for the broker's statistics
	os.Exit(m.Run())
}
