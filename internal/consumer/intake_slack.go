package consumer

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The bounds of the slack in an outage: a share of the waiting messages, a number, and the time to try them all.
const (
	outageSlackDivisor = 4
	maxOutageSlack     = 256
	outageSlackTime    = 30 * time.Second
)

// outageSlackIdle is how long the workers must be idle to end that slack.
const outageSlackIdle = 10 * time.Second

// outageSlack returns the least [Window].Slack in an outage. RabbitMQ needs a new subscription whenever waiting
// messages have used up the slack, and a quorum queue counts each as a consumer. The ordinary slack follows the rate of
// quick calls. That rate is low in an outage, if failures are slow or retries are postponed without a call.
func (in *intake) outageSlack(held int) int {
	isUnderway := in.buffer.isFailing || in.postponed.len() > 0
	if !in.outage.active || !isUnderway || in.policy.Counts != topology.CountsRequeues {
		return 0
	}

	byTime := time.Duration(in.workers) * outageSlackTime / max(in.handlerTime, time.Millisecond)
	byBytes := bufferBytes / max(1, in.bodySize, in.boost.arrivalSize)
	return floorPowerOfTwo(min(held/outageSlackDivisor, maxOutageSlack, int(byTime), byBytes))
}

// decayOutageSlack ends the slack once no messages fail. Only a success ends an outage, and the next messages may be
// slow, healthy jobs that other instances should share.
func (in *intake) decayOutageSlack(now time.Time) {
	if in.busy == 0 && now.Sub(in.lastProgress) >= outageSlackIdle {
		in.buffer.isFailing = false
	}
}
