package redis_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
)

func TestOverviewOfAnOperator(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	if got := f.Overview("orders.json"); !got.Topics[0].IsOK() || len(got.Notes) != 1 {
		t.Errorf("a sound topic that the user may not audit: %+v", got)
	}

	f.do("expire", parked, 100000)
	if got := f.Overview("orders.json"); len(got.Topics[0].Verdict.Errors) != 1 {
		t.Errorf("with drift: %+v", got)
	}

	f.operator(discovery, f.m)
	if got := f.Overview("--redis"); len(got.Topics[0].Verdict.Errors) != 1 {
		t.Errorf("without the manifest: %+v", got)
	}
}
