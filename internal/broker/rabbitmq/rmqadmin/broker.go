package rmqadmin

import (
	"context"
	"errors"
	"slices"
)

// Broker describes a broker, from the management API's overview.
type Broker struct {
	// Version is the RabbitMQ version, such as "3.10.8".
	Version string
	// ClusterName is the same on all nodes of a cluster, if the cluster was given a name.
	ClusterName string
	// Node is the node that answered.
	Node string
	// ExchangeTypes are the types of exchange that can be declared, those of plugins included.
	ExchangeTypes []string
	// StatisticsDisabled is true if the broker keeps no message statistics. Queue depths then come only from listing
	// queues with enable_queue_totals.
	StatisticsDisabled bool
	// KeepsNoRates is true with rates_mode = none. The broker then counts a queue's messages, but not their arrivals.
	KeepsNoRates bool
	// KeepsAnHour is true if the broker is known to keep the samples of a queue's counters for at least an hour.
	KeepsAnHour bool
	// Queues and Exchanges count the objects that the user could see in all vhosts at the first Ping.
	Queues, Exchanges int

	// The field listeners covers the whole cluster. It is empty if the user may not see listeners, or statistics are
	// disabled.
	listeners []listener
}

// listener is a port of a node.
type listener struct {
	Node     string `json:"node"`
	Protocol string `json:"protocol"` // "amqp", "amqp/ssl", "http", ...
	Port     int    `json:"port"`
}

type wireOverview struct {
	RabbitMQVersion string `json:"rabbitmq_version"`
	LavinMQVersion  string `json:"lavinmq_version"`
	ClusterName     string `json:"cluster_name"`
	Node            string `json:"node"`
	DisableStats    bool   `json:"disable_stats"`
	RatesMode       string `json:"rates_mode"`
	ObjectTotals    struct {
		Queues    int `json:"queues"`
		Exchanges int `json:"exchanges"`
	} `json:"object_totals"`

	// Retention lists the periods, in seconds, for which the broker keeps samples. An unusual period shows as 0.
	Retention struct {
		Basic []int `json:"basic"`
	} `json:"sample_retention_policies"`

	Listeners     []listener `json:"listeners"`
	ExchangeTypes []struct {
		Name    string `json:"name"`
		Enabled bool   `json:"enabled"`
	} `json:"exchange_types"`
}

// cachedBroker is the result of [Client.Ping], with which the provider and the command begin. It is zero before that.
func (c *Client) cachedBroker() Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broker == nil {
		return Broker{}
	}
	return *c.broker
}

// Ping reads the broker's overview, which also proves that the endpoint and the credentials are right. The first answer
// is cached.
func (c *Client) Ping(ctx context.Context) (Broker, error) {
	c.mu.Lock()
	cachedBroker := c.broker
	c.mu.Unlock()
	if cachedBroker != nil {
		return *cachedBroker, nil
	}
	x := c.newCall(ctx, opRead, object{name: "the broker's overview"}, "")
	// Send no parameters: the response would report a disable_stats parameter as the broker's own setting.
	overview, err := get[wireOverview](x, nil, "overview")
	if err == nil && overview.RabbitMQVersion == "" {
		err = x.newError(nil, 0, errors.New("it names no RabbitMQ version; is the endpoint RabbitMQ's management API?"))
		if overview.LavinMQVersion != "" {
			err = ErrLavinMQ
		}
	}
	if err != nil {
		return Broker{}, err
	}
	b := Broker{
		Version: overview.RabbitMQVersion, ClusterName: overview.ClusterName, Node: overview.Node,
		StatisticsDisabled: overview.DisableStats,
		KeepsNoRates:       overview.RatesMode == "none" && !overview.DisableStats,
		Queues:             overview.ObjectTotals.Queues, Exchanges: overview.ObjectTotals.Exchanges,
		listeners: overview.Listeners,
	}
	b.KeepsAnHour = slices.ContainsFunc(overview.Retention.Basic, func(seconds int) bool { return seconds >= 3600 })
	for _, t := range overview.ExchangeTypes {
		if t.Enabled {
			b.ExchangeTypes = append(b.ExchangeTypes, t.Name)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broker = &b
	return b, nil
}
