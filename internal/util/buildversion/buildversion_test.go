package buildversion

import (
	"runtime/debug"
	"testing"
)

func TestResolve(t *testing.T) {
	for _, c := range []struct{ linked, module, want string }{
		{"1.2.3", "v4.5.6", "1.2.3"},
		{"dev", "v4.5.6", "4.5.6"},
		{"dev", "v0.0.0-20260101000000-0123456789ab+dirty", "0.0.0-20260101000000-0123456789ab+dirty"},
		{"dev", "(devel)", "dev"},
		{"dev", "", "dev"},
	} {
		if got := resolve(c.linked, &debug.BuildInfo{Main: debug.Module{Version: c.module}}); got != c.want {
			t.Errorf("linked %q, module %q: got %q, want %q", c.linked, c.module, got, c.want)
		}
	}
	if got := resolve("dev", nil); got != "dev" {
		t.Errorf("without build information: got %q, want dev", got)
	}
}
