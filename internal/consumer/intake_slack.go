package consumer

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The bounds of the slack in an outage or a wave: a share of the waiting messages, and a number. In an outage, the time
// to try them all is bounded too.
const (
	outageSlackDivisor = 4
	maxOutageSlack     = 256
	outageSlackTime    = 30 * time.Second
)

// outageSlackIdle is how long the workers must be idle to end that slack.
const outageSlackIdle = 10 * time.Second

// waitingSlack returns the least [Window].Slack in an outage or a wave. RabbitMQ needs a new subscription whenever
// waiting messages have used up the slack, and a quorum queue counts each as a consumer. The ordinary slack follows the
// rate of quick calls. That rate is low if failures are slow, or if messages begin to wait without a call.
func (in *intake) waitingSlack(held int) int {
	byBytes := bufferBytes / max(1, in.bodySize, in.boost.arrivalSize)
	slack := min(held/outageSlackDivisor, maxOutageSlack, byBytes)
	areKeysArriving := in.isReadingPastKeys() && !in.keys.joinedAt.IsZero()
	if in.wave.isArriving() || areKeysArriving {
		return floorPowerOfTwo(slack)
	}

	isUnderway := in.buffer.isFailing || in.postponed.len() > 0
	if in.outage.state != inOutage || !isUnderway || in.policy.Counts != topology.CountsRequeues {
		return 0
	}
	byTime := time.Duration(in.workers) * outageSlackTime / max(in.handlerTime, time.Millisecond)
	return floorPowerOfTwo(min(slack, int(byTime)))
}

// decayOutageSlack ends the slack once no messages fail. Only a success ends an outage, and the next messages may be
// slow, healthy jobs that other instances should share.
func (in *intake) decayOutageSlack(now time.Time) {
	if in.busy == 0 && now.Sub(in.lastProgress) >= outageSlackIdle {
		in.buffer.isFailing = false
	}
}
