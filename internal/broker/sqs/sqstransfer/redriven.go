package sqstransfer

import (
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// SentAt is the time that SQS has for a message, or zero. A standard queue keeps that time if it redrives the message,
// and a FIFO queue resets it.
func SentAt(m *types.Message) time.Time {
	ms, err := strconv.ParseInt(m.Attributes[string(types.MessageSystemAttributeNameSentTimestamp)], 10, 64)
	if err != nil || ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// MayBeRedriven reports whether SQS may have moved a message to the source queue by a redrive policy.
func MayBeRedriven(manifest topology.Manifest, source topology.ManifestQueue, m *types.Message) bool {
	if m.Attributes[string(types.MessageSystemAttributeNameDeadLetterQueueSourceArn)] != "" {
		return true
	}

	// Some emulators omit that attribute. If the topic relies on its redrive policy, only the record of a failure
	// therefore shows that a client has sent the message.
	isDeadLetter := manifest.DeadLetter != nil && manifest.DeadLetter.Name == source.Name
	if !isDeadLetter || manifest.Final == topology.FinalPublish {
		return false
	}

	headers := topology.WithCarriedHeaders(textAttributes(m))
	_, isFromFramework := topology.FrameworkFailure(headers)
	isFromConsumer := headers[topology.HeaderCause] != nil || headers[manifest.Headers.OfDeadLetter().LastFailedAt] != nil
	return !isFromFramework && !isFromConsumer
}
