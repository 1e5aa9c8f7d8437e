package rmqtopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestUnitePermissions(t *testing.T) {
	t.Parallel()
	got := UnitePermissions([]topology.PermissionSet{
		{Configure: "^$", Write: "^x$", Read: "^(b|c)$"},
		{Configure: "^$", Write: "^$", Read: "^a$"},
		{Configure: "^$", Write: "^x$", Read: "^$"},
	})
	if got.Configure != "^$" || got.Write != "^x$" || got.Read != "^(b|c)$|^a$" {
		t.Errorf("the union is %+v", got)
	}
}
