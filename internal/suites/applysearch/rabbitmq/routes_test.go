package rabbitmq_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rabbitmq/amqp091-go"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The other team's objects.
const (
	partnerInput     = "partner-events"
	partnerQueue     = "partner-audit"
	partnerHoldQueue = "partner-wait"
)

func isPartners(name string) bool { return strings.HasPrefix(name, "partner-") }

// Deployed adds the other team's objects after the first apply. The team never changes them afterwards.
func (b *broker) Deployed(ctx context.Context, d search.Deployment) error {
	if b.deployed {
		return nil
	}
	b.deployed, b.partnerExchange = true, d.Text(events, "name")
	channel, err := b.channel(b.vhosts[0])
	if err != nil {
		return err
	}
	defer channel.Close()
	var problems []error
	if b.setup[partnerPublishes] != "" {
		problems = append(problems,
			channel.ExchangeDeclare(partnerInput, "direct", true, false, false, false, nil),
			channel.QueueBind(d.Text(orders, "name"), "partner", partnerInput, false, nil))
	}
	if b.setup[partnerConsumes] != "" {
		_, err := channel.QueueDeclare(partnerQueue, true, false, false, false, nil)
		problems = append(problems, err, channel.QueueBind(partnerQueue, "audit", b.partnerExchange, false, nil))
	}
	if key := b.setup[partnerRetries]; key != "" {
		_, err := channel.QueueDeclare(partnerHoldQueue, true, false, false, false, amqp091.Table{
			"x-message-ttl": 200, "x-dead-letter-exchange": b.partnerExchange, "x-dead-letter-routing-key": key,
		})
		problems = append(problems, err)
	}
	if b.setup[silentJob] != "" {
		problems = append(problems, b.runJob(ctx, d.Manifests()[orders].WorkQueue.Name))
	}
	return errors.Join(problems...)
}

// runJob publishes by name, and waits until the statistics show that. The ledger ignores the message.
func (b *broker) runJob(ctx context.Context, queue string) error {
	b.jobQueue = queue
	if err := b.publish(ctx, located{b.vhosts[0], ""}, queue, amqp091.Publishing{MessageId: "job"}); err != nil {
		return err
	}

	return testkit.Await(ctx, func(ctx context.Context) error {
		exchanges, err := b.list(ctx, "exchanges", b.vhosts[0], "?msg_rates_age=60&msg_rates_incr=5")
		if err == nil && !slices.ContainsFunc(exchanges, func(e object) bool { return e.Name == "" && e.Stats.In > 0 }) {
			return errors.New("the statistics do not show the job")
		}
		return err
	})
}

// routeTable collects the routes of a deployment.
type routeTable struct {
	*broker
	search.Deployment
	owners map[located]string
	// places has the destination of each exchange and key that has a route.
	places map[[3]string]string
	routes []search.Route
}

func (b *broker) Routes(d search.Deployment) []search.Route {
	table := &routeTable{broker: b, Deployment: d, owners: queueOwners(d), places: map[[3]string]string{}}
	manifests := d.Manifests()
	for _, address := range d.Addresses(topicType) {
		table.addTopic(address, manifests[address])
		if search.IsInSecondState(address) {
			table.addSubscriber(address, manifests[address])
		}
	}
	table.addBindings()
	table.addPartner()
	if b.jobQueue != "" {
		job := table.route("a job", located{b.vhosts[0], ""}, b.jobQueue, orders, "")
		job.IsSilent = true
		job.ExceptWhileChanging = ""
		table.routes = append(table.routes, job)
	}
	return table.routes
}

// route returns the route of a publish. Its name has the vhost, so no route survives a move to another one.
func (r *routeTable) route(purpose string, exchange located, key, to, messageType string) search.Route {
	route := search.Route{
		Name: fmt.Sprintf("%s through %q with the key %q in %s", purpose, exchange.name, key, exchange.vhost),
		To:   to, IsPublisher: strings.HasSuffix(purpose, "publish") && exchange.name != "",
		Send: func(ctx context.Context, id string) error {
			return r.publish(ctx, exchange, key, amqp091.Publishing{
				MessageId: id, Type: messageType, Body: []byte(to), DeliveryMode: amqp091.Persistent,
			})
		},
	}
	if purpose == "publish" && search.TypeOf(to) == topicType {
		for _, q := range r.Manifests()[to].WorkQueues() {
			route.Consumer += q.Name + " "
		}
	} else if exchange.name == "" {
		// Nothing can receive a message for a queue's name while that queue is recreated.
		route.ExceptWhileChanging = r.owners[located{exchange.vhost, key}]
	}
	return route
}

func (r *routeTable) add(purpose string, exchange located, key, to string) {
	at := [3]string{exchange.vhost, exchange.name, key}
	if to == "" || r.places[at] != "" || r.isInternal(exchange) {
		return
	}
	r.places[at] = to
	r.routes = append(r.routes, r.route(purpose, exchange, key, to, ""))
}

func (r *routeTable) isInternal(exchange located) bool {
	for _, address := range r.Addresses(exchangeType) {
		if r.Text(address, "name") == exchange.name {
			return search.Value[bool](r.Deployment, address, "internal")
		}
	}
	return false
}

func (r *routeTable) addTopic(address string, m topology.Manifest) {
	for _, binding := range m.Bindings {
		r.add("publish", located{m.VHost, binding.Exchange}, binding.RoutingKey, address)
	}
	if r.setup[publishesByName] != "" {
		r.add("publish", located{m.VHost, ""}, m.WorkQueue.Name, address)
	}

	loops := m.Retry.Strategy == topology.DeadLetterLoop
	for i, q := range m.HoldQueues {
		if target := m.HoldTarget(q); !loops && (i == 0 || i == len(m.HoldQueues)-1) {
			r.add("retry", located{m.VHost, target.Exchange}, target.RoutingKey, address)
		}
	}
	rejectedTo := address
	for _, target := range []*topology.ManifestTarget{m.Parked, m.DeadLetter} {
		if target != nil {
			owner := r.owners[located{m.VHost, target.Name}]
			r.add("dead letter", located{m.VHost, target.Exchange}, target.RoutingKey, owner)
			if !loops {
				rejectedTo = owner
			}
		}
	}
	// Under queuey a work queue has no dead-letter exchange. The custom topics of the estates always have one.
	if m.Convention != topology.Queuey && len(m.Bindings) > 0 {
		entry := m.Bindings[0]
		route := r.route("reject", located{m.VHost, entry.Exchange}, entry.RoutingKey, rejectedTo, failing)
		route.EndsWithConfiguration = true
		r.routes = append(r.routes, route)
	}
}

// addBindings adds the binding resources: first those to queues, through which those to exchanges deliver.
func (r *routeTable) addBindings() {
	for _, toExchange := range []bool{false, true} {
		for _, address := range r.Addresses(bindingType) {
			vhost, key := r.Text(address, "vhost"), r.Text(address, "routing_key")
			to := r.owners[located{vhost, r.Text(address, "destination")}]
			if toExchange {
				to = r.places[[3]string{vhost, r.Text(address, "destination"), key}]
			}
			if toExchange == (r.Text(address, "destination_type") == "exchange") {
				r.add("publish", located{vhost, r.Text(address, "source")}, key, to)
			}
		}
	}
}

// addPartner adds the other team's routes, which every configuration has.
func (r *routeTable) addPartner() {
	vhost := r.vhosts[0]
	if r.setup[partnerPublishes] != "" {
		r.add("another team's publish", located{vhost, partnerInput}, "partner", orders)
	}
	if r.setup[partnerConsumes] != "" {
		r.add("another team's subscription", located{vhost, r.Text(events, "name")}, "audit", partnerQueue)
	}
	if key := r.setup[partnerRetries]; key != "" {
		to := cmp.Or(r.places[[3]string{vhost, r.partnerExchange, key}], orders)
		r.add("another team's retry", located{vhost, ""}, partnerHoldQueue, to)
	}
}
