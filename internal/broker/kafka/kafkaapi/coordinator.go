package kafkaapi

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ForgetCoordinator makes the client find a group's coordinator again if a read of offsets got no answer. The client
// keeps a dead coordinator cached for such reads, but drops it after a failed heartbeat. So this function sends a
// heartbeat without a member id, which changes nothing in the group.
func ForgetCoordinator(ctx context.Context, client *kgo.Client, group string, readErr error) {
	if _, isKafkaErr := errors.AsType[*kerr.Error](readErr); !isKafkaErr {
		ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
		defer cancel()
		_, _ = (&kmsg.HeartbeatRequest{Group: group, Generation: -1}).RequestWith(ctx, client)
	}
}
