package rmqadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Stats are the broker's statistics of a queue, up to 10 s old. A value that the broker does not report is nil.
type Stats struct {
	// State is the state of the queue's process, and "running" if it is healthy.
	State string
	// Messages includes Ready and Unacknowledged.
	Messages, Ready, Unacknowledged *int64
	Consumers                       *int
	// In, Out and Acked are the messages per second that are published, delivered and acked.
	In, Out, Acked *float64
	// Oldest is the timestamp property of the first message. Only classic queues report it. It is zero if it is unknown.
	Oldest time.Time
	// NoCapacity says that an argument or a policy sets a length limit of 0.
	NoCapacity bool
	// IsFull says that the queue has reached a limit on its number of messages, and rejects new ones.
	IsFull bool
	// IsClassic is true for a classic queue.
	IsClassic bool
	// LacksMajority is as in [LiveQueue.LacksMajority].
	LacksMajority bool
	// Members are the nodes that have a replica of a quorum queue. They are left out if its arguments ask for one.
	Members []string
	// History is empty for a stream, whose consumers remove nothing.
	History History
}

const columnsStats = "name,vhost,type,state,members,online,consumers,messages,messages_ready,messages_unacknowledged," +
	"arguments,effective_policy_definition," +
	"head_message_timestamp,messages_details.samples,messages_ready_details.samples," +
	"message_stats.publish_details,message_stats.deliver_get_details.rate,message_stats.ack_details," +
	"message_stats.deliver_details.samples,message_stats.deliver_no_ack_details.samples," +
	"message_stats.get_no_ack_details.samples"

type rate struct {
	Rate    *float64 `json:"rate"`
	Samples Series   `json:"samples"`
}

// notableSettings records a few of the settings in a queue's arguments or policy.
type notableSettings struct {
	hasZeroLimit  bool
	hasOneReplica bool
	// maxLength is 0 if it is not set.
	maxLength       int64
	rejectsWhenFull bool
}

func (l notableSettings) isReachedBy(messages int64) bool {
	return l.maxLength > 0 && messages >= l.maxLength
}

// UnmarshalJSON ignores anything but an object, because some brokers send an empty object as a list.
func (l *notableSettings) UnmarshalJSON(data []byte) error {
	var settings map[string]json.RawMessage
	if json.Unmarshal(data, &settings) == nil {
		value := func(key string) string {
			return cmp.Or(string(settings[key]), string(settings[rmqtopology.PolicyKey(key)]))
		}

		l.hasOneReplica = string(settings[rmqtopology.ArgQuorumGroupSize]) == "1"
		l.hasZeroLimit = value(rmqtopology.ArgMaxLength) == "0" || value(rmqtopology.ArgMaxLengthBytes) == "0"
		l.maxLength, _ = strconv.ParseInt(value(rmqtopology.ArgMaxLength), 10, 64)
		l.rejectsWhenFull = value(rmqtopology.ArgOverflow) == `"reject-publish"`
	}
	return nil
}

type wireStats struct {
	Name           string          `json:"name"`
	VHost          string          `json:"vhost"`
	State          string          `json:"state"`
	Consumers      *int            `json:"consumers"`
	Messages       *int64          `json:"messages"`
	Ready          *int64          `json:"messages_ready"`
	Unacknowledged *int64          `json:"messages_unacknowledged"`
	Head           any             `json:"head_message_timestamp"`
	Type           string          `json:"type"`
	Members        lenientList     `json:"members"`
	Online         lenientList     `json:"online"`
	Arguments      notableSettings `json:"arguments"`
	Policy         notableSettings `json:"effective_policy_definition"`
	Depths         rate            `json:"messages_details"`
	ReadyDepths    rate            `json:"messages_ready_details"`
	Rates          struct {
		Publish    rate `json:"publish_details"`
		Deliver    rate `json:"deliver_get_details"`
		Ack        rate `json:"ack_details"`
		ToAck      rate `json:"deliver_details"`
		AutoAck    rate `json:"deliver_no_ack_details"`
		GetAutoAck rate `json:"get_no_ack_details"`
	} `json:"message_stats"`
}

// statsQuery asks for a range of samples. Without a range, a broker that collects statistics often reports most rates
// as 0.
func statsQuery() url.Values {
	const age, step = "60", "5" // seconds
	return query("columns", columnsStats,
		"msg_rates_age", age, "msg_rates_incr", step, "lengths_age", age, "lengths_incr", step)
}

// Stats reads the statistics of one queue. A missing queue is [ErrNotFound].
func (c *Client) Stats(ctx context.Context, vhost, name string) (Stats, error) {
	x := c.newCall(ctx, opRead, object{kindQueue, name}, vhost)
	wire, err := get[wireStats](x, statsQuery(), "queues", vhost, name)
	if err != nil {
		return Stats{}, err
	}
	if wire.Name != name || wire.VHost != vhost {
		return Stats{}, x.wrongObjectError(wire.Name, wire.VHost)
	}
	c.markVHostReadable(x.response.endpoint, vhost)
	return wire.stats(), nil
}

func (wire wireStats) stats() Stats {
	s := Stats{
		State: wire.State, Messages: wire.Messages, Ready: wire.Ready, Unacknowledged: wire.Unacknowledged,
		Consumers: wire.Consumers,
		In:        wire.Rates.Publish.Rate, Out: wire.Rates.Deliver.Rate, Acked: wire.Rates.Ack.Rate,
		NoCapacity:    wire.Arguments.hasZeroLimit || wire.Policy.hasZeroLimit,
		LacksMajority: LiveQueue{Members: wire.Members, Online: wire.Online}.LacksMajority(),
		IsClassic:     wire.Type == string(rmqtopology.Classic),
	}

	ready := valueOrZero(wire.Ready)
	rejects := wire.Arguments.rejectsWhenFull || wire.Policy.rejectsWhenFull
	s.IsFull = rejects && (wire.Arguments.isReachedBy(ready) || wire.Policy.isReachedBy(ready))

	if wire.Type == string(rmqtopology.Quorum) && !wire.Arguments.hasOneReplica {
		s.Members = wire.Members
	}
	if r := wire.Rates; wire.Type != "stream" {
		s.History = History{
			Messages: wire.Depths.Samples, Ready: wire.ReadyDepths.Samples, Published: r.Publish.Samples,
			Delivered: r.ToAck.Samples,
			Acked:     r.Ack.Samples.Increase() + r.AutoAck.Samples.Increase() + r.GetAutoAck.Samples.Increase(),
		}
	}
	if seconds, ok := wire.Head.(float64); ok && seconds > 0 { // "" or null if there is none
		s.Oldest = time.Unix(int64(seconds), 0)
	}
	return s
}

// StatsList is a snapshot of the queue statistics and exchanges of one vhost. It is not refreshed.
type StatsList struct {
	c         *Client
	stats     map[string]wireStats
	counts    totals
	exchanges map[string]LiveExchange
}

// ListStats reads the statistics and the exchanges of a vhost. The number of requests does not depend on the number of
// queues, until a list is so long that it is read in pages.
func (c *Client) ListStats(ctx context.Context, vhost string) (*StatsList, error) {
	all, err := listRequest[wireStats]{c: c, kind: "queues", vhost: vhost, params: statsQuery()}.read(ctx)
	if err != nil {
		return nil, err
	}
	exchanges, err := c.Exchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	l := &StatsList{
		c: c, stats: indexByName(all, func(w wireStats) string { return w.Name }),
		exchanges: indexByName(exchanges, func(e LiveExchange) string { return e.Name }),
	}
	if slices.ContainsFunc(all, func(w wireStats) bool { return w.Messages == nil }) {
		l.counts, err = c.readCounts(ctx, vhost)
	}
	return l, err
}

// Stats is [Client.Stats], served from the snapshot. It asks the broker about a queue that is not listed: lists omit
// queues whose node is down.
func (l *StatsList) Stats(ctx context.Context, vhost, name string) (Stats, error) {
	if w, isListed := l.stats[name]; isListed {
		return w.stats(), nil
	}
	return l.c.Stats(ctx, vhost, name)
}

// Exchange is [Client.Exchange], served from the snapshot.
func (l *StatsList) Exchange(_ context.Context, _, name string) (LiveExchange, error) {
	if e, isListed := l.exchanges[name]; isListed {
		return e, nil
	}
	return LiveExchange{}, ErrNotFound
}

// Exchanges returns the exchanges of the snapshot.
func (l *StatsList) Exchanges(context.Context, string) ([]LiveExchange, error) {
	return slices.Collect(maps.Values(l.exchanges)), nil
}

// Depths is [Client.Depths] for queues that have no statistics yet.
func (l *StatsList) Depths(_ context.Context, _ string, queues []string) ([]Depth, error) {
	return depthsOf(l.counts.of(queues...), nil)
}
