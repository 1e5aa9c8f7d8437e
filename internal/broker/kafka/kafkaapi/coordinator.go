package kafkaapi

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ForgetCoordinator makes the client find a group's coordinator again if a read of offsets got no answer. The client
// keeps a dead one for such reads, and drops it after a heartbeat. This heartbeat is no member's, and changes nothing.
func ForgetCoordinator(ctx context.Context, client *kgo.Client, group string, failure error) {
	if _, answered := errors.AsType[*kerr.Error](failure); !answered {
		ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
		defer cancel()
		_, _ = (&kmsg.HeartbeatRequest{Group: group, Generation: -1}).RequestWith(ctx, client)
	}
}
