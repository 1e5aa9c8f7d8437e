package tfutil

import (
	"testing"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

func TestTimeout(t *testing.T) {
	t.Parallel()
	configured := timeouts.Value{Object: types.ObjectValueMust(
		map[string]attr.Type{"update": types.StringType, "delete": types.StringType},
		map[string]attr.Value{"update": types.StringValue("5 min"), "delete": types.StringNull()},
	)}
	for operation, want := range map[string]time.Duration{"update": 5 * time.Minute, "delete": time.Hour, "create": time.Hour} {
		if got := Timeout(configured, operation, time.Hour); got != want {
			t.Errorf("%s: got %v, want %v", operation, got, want)
		}
	}
}
