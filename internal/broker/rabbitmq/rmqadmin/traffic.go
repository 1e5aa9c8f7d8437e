package rmqadmin

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// By default, RabbitMQ keeps a sample for every 5 s of the last ten minutes, and for every minute of the last hour.
func tenMinutes() url.Values { return query("msg_rates_age", "600", "msg_rates_incr", "5") }
func oneMinute() url.Values  { return query("msg_rates_age", "60", "msg_rates_incr", "5") }
func oneHour() url.Values    { return query("msg_rates_age", "3600", "msg_rates_incr", "60") }

// counters has the samples of a queue's or an exchange's counters.
type counters struct {
	Stats struct {
		ToExchange   rate `json:"publish_in_details"`
		FromExchange rate `json:"publish_out_details"`
		ToQueue      rate `json:"publish_details"`
		Delivered    rate `json:"deliver_get_details"`
		Acked        rate `json:"ack_details"`
		AutoAcked    rate `json:"deliver_no_ack_details"`
	} `json:"message_stats"`
}

// readCounters returns no samples if the broker keeps no statistics, or lacks the object.
func (c *Client) readCounters(ctx context.Context, period url.Values, kind, vhost, name string) (counters, error) {
	if c.cachedBroker().StatisticsDisabled {
		return counters{}, nil
	}

	x := c.newCall(ctx, opRead, object{name: fmt.Sprintf("the statistics of %q", name)}, vhost)
	response, err := get[counters](x, period, kind, vhost, name)
	return response, ignoreNotFound(err)
}

// Published counts the messages that clients have published. The counts are up to 10 s old, and 0 without statistics.
type Published struct {
	// Lately covers the last hour, as far as the broker keeps samples. Total restarts with a node.
	Lately, Total int64
}

// PublishedByName counts the messages that were published to a vhost's default exchange. RabbitMQ does not say to which
// queues.
func (c *Client) PublishedByName(ctx context.Context, vhost string) (Published, error) {
	// RabbitMQ keeps an exchange's incoming messages for only ten minutes, and its outgoing ones for the hour.
	return c.highestCount(ctx, "exchanges", vhost, "amq.default", func(n counters) []Series {
		return []Series{n.Stats.ToExchange.Samples, n.Stats.FromExchange.Samples}
	})
}

// PublishedTo counts the messages that clients have published to a queue, by any route.
func (c *Client) PublishedTo(ctx context.Context, vhost, queue string) (Published, error) {
	return c.highestCount(ctx, "queues", vhost, queue, func(n counters) []Series {
		return []Series{n.Stats.ToQueue.Samples}
	})
}

// MayHaveHadArrivals reports whether a message may have reached a queue in the hour that [Client.PublishedByName]
// covers. A restart resets both counts, so the queue's count misses no message that the vhost's count has.
func (c *Client) MayHaveHadArrivals(ctx context.Context, vhost, queue string) (bool, error) {
	// Deliveries show the messages whose publishes RabbitMQ has not counted.
	counted, err := c.highestCount(ctx, "queues", vhost, queue, func(n counters) []Series {
		return []Series{n.Stats.ToQueue.Samples, n.Stats.Delivered.Samples}
	})
	if err != nil || counted.Lately > 0 {
		return true, err
	}

	// The counted messages are older than the first sample.
	if counted.Total > 0 {
		broker, err := c.Ping(ctx)
		return !broker.KeepsAnHour, err
	}

	// The counters lag or were reset if the queue has a message, so its age is unknown.
	depths, err := c.ExactDepths(ctx, vhost, []string{queue})
	if err != nil {
		return true, err
	}
	return depths[0].Total > 0 || !depths[0].Known, nil
}

// KeepsNoRates is [Broker.KeepsNoRates]. The counts of this file are then 0, and say nothing.
func (c *Client) KeepsNoRates() bool { return c.cachedBroker().KeepsNoRates }

// GetsMessages reports whether clients may still be publishing to a queue, and its consumers hide that.
func (c *Client) GetsMessages(ctx context.Context, vhost, queue string) (bool, error) {
	if c.KeepsNoRates() {
		consumers, err := c.ConsumerCount(ctx, vhost, queue)
		return consumers > 0, err
	}

	response, err := c.readCounters(ctx, tenMinutes(), "queues", vhost, queue)
	return response.Stats.ToQueue.Samples.isFlowing(), err
}

// returnsMessages reports whether clients published messages to an exchange in the last minute that reached no queue.
func (c *Client) returnsMessages(ctx context.Context, vhost, exchange string) (bool, error) {
	response, err := c.readCounters(ctx, oneMinute(), "exchanges", vhost, exchange)
	in := response.Stats.ToExchange.Samples
	out := sum(make(Series, len(in)), response.Stats.FromExchange.Samples)

	// Compare each interval, because a message that reaches two queues makes up for one that reaches none.
	for i := 1; i < len(in); i++ {
		if in[i-1:i+1].Increase() > out[i-1:i+1].Increase() {
			return true, nil
		}
	}
	return false, err
}

// highestCount returns the highest of an object's selected counters.
func (c *Client) highestCount(
	ctx context.Context, kind, vhost, name string, selected func(counters) []Series,
) (p Published, err error) {
	// The hour's samples lack the current minute, so both periods are needed.
	for _, period := range []url.Values{tenMinutes(), oneHour()} {
		response, err := c.readCounters(ctx, period, kind, vhost, name)
		if err != nil {
			return Published{}, err
		}

		for _, samples := range selected(response) {
			p.Lately = max(p.Lately, samples.Increase())
			if len(samples) > 0 {
				p.Total = max(p.Total, samples[0].Value)
			}
		}
	}
	return p, nil
}

// FlowError says that a queue was not deleted, because messages still arrive.
type FlowError struct {
	VHost, Queue string
	// IsUnknown is true if the broker does not show arrivals, and consumers keep them out of the queue's count.
	IsUnknown bool
}

func (e *FlowError) Error() string {
	if e.IsUnknown {
		return fmt.Sprintf("queue %q in vhost %q may still get messages, which RabbitMQ would drop without it. With "+
			"rates_mode = none, only the queue's count shows them. Stop its consumers, so that they stay there",
			e.Queue, e.VHost)
	}
	return fmt.Sprintf("queue %q in vhost %q still gets messages, and RabbitMQ would drop them without it",
		e.Queue, e.VHost)
}

const (
	// stopTime is how long the statistics can show new messages after the publishers have stopped.
	stopTime = 15 * time.Second
	// A flow has ended after minQuietSamples to maxQuietSamples without a message, depending on its own pauses.
	minQuietSamples, maxQuietSamples = 2, 15
)

// AwaitQuiet returns once no messages flow to the queues, and at once if none did lately. It returns a [*FlowError] if
// messages keep arriving, or may do so unseen.
func (c *Client) AwaitQuiet(ctx context.Context, vhost string, queues ...string) error {
	if c.KeepsNoRates() {
		return c.requireNoConsumers(ctx, vhost, queues)
	}

	start := time.Now()
	// The map has each queue's count at the end of stopTime.
	finalCounts := map[string]int64{}

	for queues = slices.Clone(queues); ; {
		var flowing []string
		for _, queue := range queues {
			response, err := c.readCounters(ctx, tenMinutes(), "queues", vhost, queue)
			if err != nil {
				return err
			}

			// Acks show the messages of protocols whose publishes RabbitMQ does not count.
			samples := sum(response.Stats.ToQueue.Samples, response.Stats.Acked.Samples, response.Stats.AutoAcked.Samples)
			if !samples.isFlowing() {
				continue
			}
			flowing = append(flowing, queue)

			finalCount, isKnown := finalCounts[queue]
			switch {
			case isKnown && samples[0].Value > finalCount:
				return &FlowError{VHost: vhost, Queue: queue}
			case time.Since(start) > stopTime:
				finalCounts[queue] = samples[0].Value
			}
		}

		if queues = flowing; len(queues) == 0 {
			return nil
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return fmt.Errorf("checking that queue %q gets no more messages: %w", queues[0], err)
		}
	}
}

func (c *Client) requireNoConsumers(ctx context.Context, vhost string, queues []string) error {
	for _, queue := range queues {
		consumers, err := c.ConsumerCount(ctx, vhost, queue)
		if err != nil {
			return err
		}
		if consumers > 0 {
			return &FlowError{VHost: vhost, Queue: queue, IsUnknown: true}
		}
	}
	return nil
}

// sum adds up counters that cover the same period. A counter without samples is 0.
func sum(all ...Series) (total Series) {
	for _, series := range all {
		total = append(total, make(Series, max(0, len(series)-len(total)))...)
		for i, sample := range series {
			total[i].Value += sample.Value
		}
	}
	return total
}

// isFlowing reports whether a counter may still be rising: its present pause is not clearly longer than earlier ones.
func (s Series) isFlowing() bool {
	var rises []int
	for i := 1; i < len(s); i++ {
		if s[i-1].Value > s[i].Value {
			rises = append(rises, i-1)
		}
	}
	if len(rises) == 0 {
		return false
	}

	longestPause := 0
	for i := 1; i < len(rises); i++ {
		// A longer pause separates two flows.
		if pause := rises[i] - rises[i-1] - 1; pause < maxQuietSamples {
			longestPause = max(longestPause, pause)
		}
	}

	presentPause := rises[0]
	return presentPause < min(minQuietSamples+longestPause*3/2, maxQuietSamples)
}
