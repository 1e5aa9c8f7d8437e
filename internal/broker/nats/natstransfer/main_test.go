package natstransfer_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}
