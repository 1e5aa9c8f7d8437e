package rmqadmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// ErrNoStatistics says that consumers are unknown.
var ErrNoStatistics = errors.New("the broker keeps no statistics, so its management API shows no consumers")

// Consumer is a subscription to a queue.
type Consumer struct {
	Queue string
	// Tag is the consumer tag, and Connection is the connection's name. Both are "" if the user may not see them.
	Tag, Connection string
	// RequeuesForMigration is true if the consumer has announced that it requeues messages that wait for a retry when
	// its queue is migrated.
	RequeuesForMigration bool
	// IsOurs is true for a consumer of the library, the sidecar or a command.
	IsOurs bool
}

func (c Consumer) String() string {
	switch {
	case c.Tag == "":
		return "details need the user tag \"monitoring\""
	case c.Connection == "":
		return fmt.Sprintf("%q", c.Tag)
	default:
		return fmt.Sprintf("%q of connection %q", c.Tag, c.Connection)
	}
}

// wireConsumer is a consumer in the API's JSON.
type wireConsumer struct {
	Tag     string         `json:"consumer_tag"`
	Channel channelDetails `json:"channel_details"`
	Queue   struct {
		Name string `json:"name"`
	} `json:"queue"`
	Arguments json.RawMessage `json:"arguments"`
}

func (w wireConsumer) toConsumer() Consumer {
	var arguments map[string]json.RawMessage
	_ = json.Unmarshal(w.Arguments, &arguments) // some brokers send an empty table as a list
	releases, isOurs := arguments[rmqtopology.ArgReleases]
	return Consumer{
		Queue: w.Queue.Name, Tag: w.Tag, Connection: w.Channel.Connection,
		RequeuesForMigration: string(releases) == "true", IsOurs: isOurs,
	}
}

// consumerList returns the consumers in the response for a single queue. Unlike the list of consumers, that response
// shows all of them to every user (3.10 and 4.3). If it has only a count, the consumers have no details. nil means
// unknown.
func (w wireQueue) consumerList() []Consumer {
	switch {
	case w.Subscribed == nil && w.Consumers > 0:
		return slices.Repeat([]Consumer{{Queue: w.Name}}, w.Consumers)
	case w.Subscribed == nil:
		return nil
	}
	return each.Map(w.Subscribed, wireConsumer.toConsumer)
}

// CurrentConsumers returns a queue's consumers. The statistics list a consumer only seconds after it has subscribed, so
// CurrentConsumers waits for them if they list none and AMQP counts some. Consumers that stay unlisted have no details.
func (c *Client) CurrentConsumers(ctx context.Context, vhost, queue string) ([]Consumer, error) {
	deadline := time.Now().Add(proofTimeout)
	for {
		live, err := c.Queue(ctx, vhost, queue)
		if err != nil || len(live.ConsumerDetails) > 0 {
			return live.ConsumerDetails, ignoreNotFound(err)
		}

		count, err := c.ConsumerCount(ctx, vhost, queue)
		if err != nil || count == 0 {
			return nil, err
		}

		if c.cachedBroker().StatisticsDisabled || time.Now().After(deadline) {
			return slices.Repeat([]Consumer{{Queue: queue}}, count), nil
		}
		if err := c.pause(ctx, c.newCountInterval); err != nil {
			return nil, err
		}
	}
}

// listConsumers lists the consumers of a vhost by queue. A user without the tag "monitoring" can list only their own
// consumers (3.10 and 4.3). For such a user it takes the counts from the queue statistics, which are up to 10 s old.
func (c *Client) listConsumers(ctx context.Context, vhost string) (map[string][]Consumer, error) {
	if c.cachedBroker().StatisticsDisabled {
		return nil, ErrNoStatistics
	}
	canSeeAll, err := c.canSeeAllObjects(ctx)
	if err != nil {
		return nil, err
	}
	if !canSeeAll {
		return c.countConsumers(ctx, vhost)
	}
	response, err := get[[]wireConsumer](c.newCall(ctx, opList, object{name: "the consumers"}, vhost), nil,
		"consumers", vhost)
	out := map[string][]Consumer{}
	for _, w := range response {
		out[w.Queue.Name] = append(out[w.Queue.Name], w.toConsumer())
	}
	return out, err
}

func (c *Client) countConsumers(ctx context.Context, vhost string) (map[string][]Consumer, error) {
	wire, err := c.listQueues(ctx, vhost, query("columns", "name,consumers"))
	out := map[string][]Consumer{}
	for _, w := range wire {
		out[w.Name] = w.consumerList()
	}
	return out, err
}

// canSeeAllObjects reports whether the user may see other users' objects.
func (c *Client) canSeeAllObjects(ctx context.Context) (bool, error) {
	tags, err := c.view.userTags.value(ctx)
	return slices.Contains(tags, tagMonitoring) || slices.Contains(tags, tagAdministrator), err
}

// userTags returns the user's tags, which control access to the management API.
func (c *Client) userTags(ctx context.Context) ([]string, error) {
	x := c.newCall(ctx, opRead, object{name: "the tags of the user"}, "")
	user, err := x.api().Whoami()
	if err != nil {
		return nil, x.convertError(err)
	}
	return user.Tags, nil
}

// channelDetails describes a consumer's channel. The broker sends an empty list until it has the details.
type channelDetails struct{ Connection string }

func (d *channelDetails) UnmarshalJSON(text []byte) error {
	var details struct {
		Connection string `json:"connection_name"`
	}
	if len(text) > 0 && text[0] == '{' {
		if err := json.Unmarshal(text, &details); err != nil {
			return err
		}
	}
	d.Connection = details.Connection
	return nil
}
