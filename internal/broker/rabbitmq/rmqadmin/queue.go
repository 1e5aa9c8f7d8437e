package rmqadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// LiveQueue is a queue as the broker has it.
type LiveQueue struct {
	Name, VHost                    string
	Type                           topology.QueueType
	Durable, AutoDelete, Exclusive bool
	// Owner is the connection that an exclusive queue belongs to, as the broker names it: "10.0.0.7:51234 -> 10.0.0.1:5672". ""
	// for any other queue, and in lists.
	Owner string
	// Arguments are the arguments of the queue's declaration. RabbitMQ 4.x adds x-queue-type if it was left out.
	Arguments topology.Arguments
	// Policy is the name of the policy that applies, or "" if none does. [Client.Queue] has it from the statistics, up
	// to 10 s old.
	Policy string
	// OperatorPolicy is the same for operator policies. Lists lack it on RabbitMQ 3.
	OperatorPolicy string
	// State is the state of the queue's process: "running" if it is healthy, "down" or "minority" if its messages are
	// unavailable, and "" if the broker does not report it.
	State string
	// Node is the node of a classic queue, or of a quorum queue's leader.
	Node string
	// Members are the nodes that have a replica of a quorum queue. Online are those of them that run.
	Members, Online []string
	// Consumers is from the statistics: up to 10 s old, and 0 in lists.
	Consumers int
	// ConsumerDetails are the consumers, as far as the broker knows and shows them. It is nil if they are unknown, as in
	// lists.
	ConsumerDetails []Consumer
	// Messages (the total, including messages that wait to be dead-lettered), Ready and Unacknowledged are from the
	// statistics: up to 10 s old. They are nil if unknown, as on a new queue and in lists.
	Messages, Ready, Unacknowledged *int64
	// Bytes is the size of all message bodies, or 0.
	Bytes int64
}

// wireQueue is a queue in the API's JSON. rabbit-hole's type cannot tell an absent count from 0 and rounds integers.
type wireQueue struct {
	Name           string             `json:"name"`
	VHost          string             `json:"vhost"`
	Type           topology.QueueType `json:"type"`
	Durable        lenientBool        `json:"durable"`
	AutoDelete     lenientBool        `json:"auto_delete"`
	Exclusive      lenientBool        `json:"exclusive"`
	Owner          connectionName     `json:"owner_pid_details"`
	Arguments      topology.Arguments `json:"arguments"`
	Policy         string             `json:"policy"`
	OperatorPolicy string             `json:"operator_policy"`
	State          string             `json:"state"`
	Node           string             `json:"node"`
	Members        lenientList        `json:"members"`
	Online         lenientList        `json:"online"`
	Consumers      int                `json:"consumers"`
	Subscribed     []wireConsumer     `json:"consumer_details"`
	Messages       *int64             `json:"messages"`
	Ready          *int64             `json:"messages_ready"`
	Unacknowledged *int64             `json:"messages_unacknowledged"`
	Bytes          *int64             `json:"message_bytes"`
	ReadyBytes     *int64             `json:"message_bytes_ready"`
	// Reductions is Erlang's measure of the work that the queue's process has done. The statistics report it with the
	// counts.
	Reductions *int64 `json:"reductions"`
}

// lenientBool reads a boolean that some versions write as null or "undefined".
type lenientBool bool

func (f *lenientBool) UnmarshalJSON(text []byte) error {
	*f = string(text) == "true"
	return nil
}

// lenientList reads a list of names that some versions write as "" if the queue's type has none.
type lenientList []string

func (l *lenientList) UnmarshalJSON(text []byte) error {
	_ = json.Unmarshal(text, (*[]string)(l)) // anything but a list names nothing
	return nil
}

// connectionName reads a connection's name from its details, which are "" or "none" if there is no connection.
type connectionName string

func (n *connectionName) UnmarshalJSON(text []byte) error {
	var details struct {
		Name string `json:"name"`
	}
	_ = json.Unmarshal(text, &details) // only a JSON object has a name
	*n = connectionName(details.Name)
	return nil
}

const (
	columnsList = "name,vhost,type,durable,auto_delete,exclusive,arguments,policy,operator_policy," +
		"state,node,members,online"
	columnsSingle = columnsList + ",owner_pid_details,consumers,consumer_details,messages,messages_ready," +
		"messages_unacknowledged,message_bytes,message_bytes_ready,reductions"
)

func (w wireQueue) toLiveQueue() LiveQueue {
	return LiveQueue{
		Name: w.Name, VHost: w.VHost, Type: w.Type,
		Durable: bool(w.Durable), AutoDelete: bool(w.AutoDelete), Exclusive: bool(w.Exclusive), Owner: string(w.Owner),
		Arguments: w.Arguments, Policy: w.Policy, OperatorPolicy: w.OperatorPolicy, State: w.State, Consumers: w.Consumers,
		Node: w.Node, Members: w.Members, Online: w.Online,
		Messages: w.Messages, Ready: w.Ready, Unacknowledged: w.Unacknowledged, Bytes: valueOrZero(w.Bytes),
	}
}

// Queue reads one queue. The error for a missing queue is [ErrNotFound].
func (c *Client) Queue(ctx context.Context, vhost, name string) (LiveQueue, error) {
	response, err := c.queue(ctx, vhost, name)
	live := response.toLiveQueue()
	live.ConsumerDetails = response.consumerList()
	return live, err
}

func (c *Client) queue(ctx context.Context, vhost, name string) (wireQueue, error) {
	x := c.newCall(ctx, opRead, object{kindQueue, name}, vhost)
	response, err := get[wireQueue](x, query("columns", columnsSingle), "queues", vhost, name)
	if err != nil {
		return wireQueue{}, err
	}
	if response.Name != name || response.VHost != vhost {
		return wireQueue{}, x.wrongObjectError(response.Name, response.VHost)
	}
	c.markVHostReadable(x.response.endpoint, vhost)
	if response.Arguments == nil {
		response.Arguments = topology.Arguments{}
	}
	return response, nil
}

// wrongObjectError returns the error for a response about a different object than was requested.
func (x *call) wrongObjectError(name, vhost string) error {
	e := x.newError(nil, 0, fmt.Errorf("the answer is about %q in vhost %q", name, vhost))
	e.Advice = "check that the endpoint is RabbitMQ's management API, and that no proxy rewrites paths"
	return e
}

// query makes the query string of pairs of names and values.
func query(pairs ...string) url.Values {
	out := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		out.Set(pairs[i], pairs[i+1])
	}
	return out
}

// Queues lists the queues of a vhost with their arguments, without counts and consumers. It reads no statistics, so
// that it is cheap (a second for 10,000 queues) and never stale.
func (c *Client) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	wire, err := c.listQueues(ctx, vhost, query("disable_stats", "true", "columns", columnsList))
	if err != nil {
		return nil, err
	}
	out := make([]LiveQueue, len(wire))
	for i, w := range wire {
		w.VHost = cmp.Or(w.VHost, vhost)
		if w.Arguments == nil {
			w.Arguments = topology.Arguments{}
		}
		out[i] = w.toLiveQueue()
	}
	return out, nil
}

func (c *Client) listQueues(ctx context.Context, vhost string, params url.Values) ([]wireQueue, error) {
	return listRequest[wireQueue]{c: c, kind: "queues", vhost: vhost, params: params}.read(ctx)
}
