package sqsops

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestReplayCountLeavesSpace: the count never takes the attributes that a consumer needs for the error and the origin.
func TestReplayCountLeavesSpace(t *testing.T) {
	for own, want := range map[int]int32{0: 2, 7: 2, 8: 0, 10: 0} {
		t.Run(fmt.Sprint(own), func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				with := attributes{}
				for i := range own {
					value := with[""]
					value.DataType, value.StringValue = new("String"), new("v")
					with[fmt.Sprint("a", i)] = value
				}
				a.fail("orders", "o", 1, with)
				for range 2 {
					got, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true, Limit: 1})
					if got.Moved != 1 {
						t.Fatalf("%+v, %v", got, err)
					}
					time.Sleep(time.Minute)
					a.fail("orders", "", 0, nil)
				}
				got, err := a.named("orders").Peek(t.Context(), dead, ops.PeekOptions{})
				if err != nil || len(got.Messages) != 1 {
					t.Fatalf("%+v, %v", got, err)
				}
				if headers := got.Messages[0].Headers; topology.Replays(headers[topology.HeaderReplays]) != want {
					t.Errorf("the headers are %v, want %d replays", headers, want)
				}
			})
		})
	}
}
