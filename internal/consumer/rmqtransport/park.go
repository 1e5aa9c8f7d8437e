package rmqtransport

import (
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// parkPause is how long the consumer does not try to park after the broker has refused that. Each refusal closes a
// channel.
const parkPause = time.Minute

// park publishes a copy to Config.OptionalParkedQueue.
func (p *Publisher) park(c consumer.Copy, done func(error)) {
	if time.Since(time.Unix(0, p.parkRefusedAt.Load())) < parkPause {
		go done(consumer.ErrMayNotPark)
		return
	}

	p.publish(p.out.Publish, c.Target, copyOf(c), func(err error) {
		if errors.Is(err, amqp.ErrForbidden) {
			p.pauseParking(c.Target, err)
			err = consumer.ErrMayNotPark
		}
		done(err)
	})
}

// pauseParking records that the broker has refused a publish to the parked queue.
func (p *Publisher) pauseParking(target *topology.ManifestTarget, refusal error) {
	p.parkRefusedAt.Store(time.Now().UnixNano())
	p.warnOfParkForbidden.Do(func() {
		p.broker.cfg.Log.Warn("the consumer may not publish to the parked queue, so it dead-letters unreadable messages; "+
			"grant write permission with the role consumer", "queue", target.Name, "error", refusal)
	})
}
