package rmqadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// LiveExchange is an exchange as the broker has it, or as it is to be declared.
type LiveExchange struct {
	Name, VHost string
	// Type is "direct", "fanout", "topic", "headers" or a plugin's.
	Type                          string
	Durable, AutoDelete, Internal bool
	Arguments                     topology.Arguments
}

type wireExchange struct {
	Name       string             `json:"name"`
	VHost      string             `json:"vhost"`
	Type       string             `json:"type"`
	Durable    lenientBool        `json:"durable"`
	AutoDelete lenientBool        `json:"auto_delete"`
	Internal   lenientBool        `json:"internal"`
	Arguments  topology.Arguments `json:"arguments"`
}

const columnsExchange = "name,vhost,type,durable,auto_delete,internal,arguments"

func (w wireExchange) toLiveExchange() LiveExchange {
	return LiveExchange{
		Name: w.Name, VHost: w.VHost, Type: w.Type, Durable: bool(w.Durable), AutoDelete: bool(w.AutoDelete),
		Internal: bool(w.Internal), Arguments: w.Arguments.Clone(),
	}
}

// Exchange reads one exchange. A missing exchange is [ErrNotFound].
func (c *Client) Exchange(ctx context.Context, vhost, name string) (LiveExchange, error) {
	x := c.newCall(ctx, opRead, object{kindExchange, name}, vhost)
	response, err := x.getExchange(query("columns", columnsExchange), vhost, name)
	if err != nil {
		return LiveExchange{}, err
	}
	if response.Name != name || response.VHost != vhost {
		return LiveExchange{}, x.wrongObjectError(response.Name, response.VHost)
	}
	c.markVHostReadable(x.response.endpoint, vhost)
	return response.toLiveExchange(), nil
}

// getExchange requests one exchange. Without statistics, RabbitMQ 3.10 answers 500 for an exchange that exists, and
// shows it only in lists.
func (x *call) getExchange(params url.Values, vhost, name string) (wireExchange, error) {
	if b := x.client.cachedBroker(); b.StatisticsDisabled && strings.HasPrefix(b.Version, "3.") {
		list, err := get[page[wireExchange]](x, query("columns", columnsExchange, "page", "1", "use_regex", "true",
			"name", "^"+regexp.QuoteMeta(name)+"$", "page_size", strconv.Itoa(pageSize)), "exchanges", vhost)
		// The filter ignores case.
		if i := slices.IndexFunc(list.Items, func(e wireExchange) bool { return e.Name == name }); i >= 0 {
			return list.Items[i], err
		}
	}
	return get[wireExchange](x, params, "exchanges", vhost, name)
}

// Exchanges lists the exchanges of a vhost, the built-in ones included.
func (c *Client) Exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	response, err := listRequest[wireExchange]{
		c: c, kind: "exchanges", vhost: vhost, params: query("columns", columnsExchange, "disable_stats", "true"),
	}.read(ctx)
	if err != nil {
		return nil, err
	}
	return each.Map(response, wireExchange.toLiveExchange), nil
}

// CreateExchange is [Client.DeclareExchange] for callers that need not know whether the exchange was there before.
func (c *Client) CreateExchange(ctx context.Context, vhost string, e LiveExchange) error {
	_, err := c.DeclareExchange(ctx, vhost, e)
	return err
}

// DeclareExchange creates an exchange, unless an equivalent exchange exists. It returns an [*InequivalentError] if the
// existing exchange differs. It waits for other writes of this client to the same exchange.
func (c *Client) DeclareExchange(ctx context.Context, vhost string, e LiveExchange) (Outcome, error) {
	if e.Name == "" {
		return Unknown, fmt.Errorf("cannot create the default exchange in vhost %q: it always exists", vhost)
	}
	if err := checkName(describeExchange(e.Name), vhost, e.Name); err != nil {
		return Unknown, err
	}
	unlock, err := c.exchangeLocks.lockExclusive(ctx, vhost, e.Name)
	if err != nil {
		return Unknown, err
	}
	defer unlock()
	x := c.newCall(ctx, opCreate, object{kindExchange, e.Name}, vhost)
	// rabbit-hole's settings have no field for internal.
	body, err := json.Marshal(struct {
		rabbithole.ExchangeSettings
		Internal bool `json:"internal,omitempty"`
	}{rabbithole.ExchangeSettings{Type: e.Type, Durable: e.Durable, AutoDelete: e.AutoDelete, Arguments: e.Arguments}, e.Internal})
	if err != nil {
		return Unknown, x.newError(nil, 0, err)
	}
	defer c.view.onExchangeDeclared(vhost, e.Name)
	err = x.send(http.MethodPut, nil, body, "exchanges", vhost, e.Name)
	if reason, ok := inequivalenceReason(err); ok {
		return Existed, &InequivalentError{VHost: vhost, Exchange: e.Name, Reason: reason}
	}
	return x.outcome(err), err
}

// DeleteExchange deletes an exchange even if it is in use. The exchange may be gone already.
func (c *Client) DeleteExchange(ctx context.Context, vhost, name string) error {
	unlock, err := c.exchangeLocks.lockExclusive(ctx, vhost, name)
	if err != nil {
		return err
	}
	defer unlock()
	return ignoreNotFound(c.deleteExchange(ctx, vhost, name, false))
}

func (c *Client) deleteExchange(ctx context.Context, vhost, name string, ifUnused bool) error {
	x := c.newCall(ctx, opDelete, object{kindExchange, name}, vhost)
	if name == "" || strings.HasPrefix(name, "amq.") {
		return fmt.Errorf("cannot delete %s in vhost %q: it is built into RabbitMQ", x.object, vhost)
	}
	defer c.view.onExchangeDeleted(vhost, name)
	if ifUnused { // rabbit-hole has no option for it
		return x.send(http.MethodDelete, query("if-unused", "true"), nil, "exchanges", vhost, name)
	}
	return x.finish(x.api().DeleteExchange(vhost, name))
}

// Properties returns the exchange's settings, other than its arguments.
func (e LiveExchange) Properties() rmqtopology.ExchangeProperties {
	return rmqtopology.ExchangeProperties{Type: e.Type, Durable: e.Durable, AutoDelete: e.AutoDelete, Internal: e.Internal}
}
