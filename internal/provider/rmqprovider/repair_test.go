package rmqprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func wrongWorkRoute(changes topology.Arguments) repair {
	return repair{change: func(d *driftedTopic) {
		d.set(d.work, changes)
		d.rejectSome()
	}}
}

func wrongHoldRoute(changes topology.Arguments) repair {
	return repair{change: func(d *driftedTopic) {
		d.set(d.held, changes)
		d.expireSome()
	}}
}

func wrongExchange(property string, value any) repair {
	return repair{change: func(d *driftedTopic) {
		d.remakeExchange(d.work+"-retry", property, value, d.held, d.dead)
		d.fill(5, d.work, d.held, d.dead)
	}}
}

// everyQueue makes the same change to the work, hold and dead-letter queue.
func everyQueue(change func(d *driftedTopic, queue string)) repair {
	return repair{change: func(d *driftedTopic) {
		for _, queue := range []string{d.work, d.held, d.dead} {
			change(d, queue)
			d.fill(100, queue)
		}
	}}
}

func addedArguments(changes topology.Arguments) repair {
	return everyQueue(func(d *driftedTopic, queue string) { d.set(queue, changes) })
}

func onlyArguments(arguments topology.Arguments) repair {
	return everyQueue(func(d *driftedTopic, queue string) { d.remake(queue, arguments) })
}

func (r repair) under(convention topology.Convention) repair {
	r.convention = convention
	return r
}

func (r repair) viaPolicy() repair {
	r.settingsVia = "policy"
	return r
}

func TestRepairsKeepMessages(t *testing.T) {
	out := repairAll(t, setup(t), map[string]repair{
		"autodelete": {change: func(d *driftedTopic) {
			d.redeclare(d.work, true, true)
			d.fill(100, d.work)
		}},
		"stream": {change: func(d *driftedTopic) {
			d.remake(d.dead, topology.Arguments{"x-queue-type": "stream"})
			d.fill(1000, d.dead)
		}},
		"deleted": {change: func(d *driftedTopic) {
			d.request("DELETE", "queues/%s/"+d.work, nil)
			d.fill(5, d.held, d.dead)
		}},
		"workkey": wrongWorkRoute(topology.Arguments{"x-dead-letter-routing-key": "wrong"}),
		"holdkey": wrongHoldRoute(topology.Arguments{"x-dead-letter-routing-key": "wrong"}),
		"samekey": wrongHoldRoute(topology.Arguments{"x-dead-letter-routing-key": "wrong"}),
		"fanout":  wrongExchange("type", "fanout"),
	})

	tftest.Expect(t, out, `Exchange "fanout-retry" will be recreated`, `Queue "workkey" has dead letters without a route`)
}

func TestRepairsOfRoutesKeepMessages(t *testing.T) {
	wrongLimit := topology.Arguments{"x-delivery-limit": 7}

	repairAll(t, setup(t), map[string]repair{
		"workexchange": wrongWorkRoute(topology.Arguments{"x-dead-letter-exchange": "missing"}),
		"holdexchange": wrongHoldRoute(topology.Arguments{"x-dead-letter-exchange": "missing"}),
		"builtin":      wrongWorkRoute(topology.Arguments{"x-dead-letter-exchange": "amq.topic"}),
		"worknokey":    wrongWorkRoute(topology.Arguments{"x-dead-letter-routing-key": nil}),
		"holdnokey":    wrongHoldRoute(topology.Arguments{"x-dead-letter-routing-key": nil}),
		"policy":       wrongWorkRoute(topology.Arguments{"x-dead-letter-exchange": "amq.direct"}).viaPolicy(),
		"headers":      wrongExchange("type", "headers"),
		"internal":     wrongExchange("internal", true),
		"autodelete":   wrongExchange("auto_delete", true),
		"transient":    wrongExchange("durable", false),
		"unbound": {change: func(d *driftedTopic) {
			d.remakeExchange(d.work+"-retry", "type", "topic")
			d.set(d.work, wrongLimit)
			d.rejectSome()
		}},
		"nowork": {change: func(d *driftedTopic) {
			d.request("DELETE", "queues/%s/"+d.work, nil)
			d.set(d.held, wrongLimit)
			d.expireSome()
		}},
		"nodlq": {change: func(d *driftedTopic) {
			d.request("DELETE", "queues/%s/"+d.dead, nil)
			d.set(d.work, wrongLimit)
			d.rejectSome()
		}},
		"shared": {convention: topology.AceMQ, change: func(d *driftedTopic) {
			d.remakeExchange("acemq.retry", "type", "fanout", d.work)
			d.remakeExchange("acemq.dlx", "internal", true, d.dead)
			d.fill(5, d.work, d.held, d.dead)
		}},
	})
}

func TestRepairsOfQueuesKeepMessages(t *testing.T) {
	b := setup(t)
	autoDelete := everyQueue(func(d *driftedTopic, queue string) { d.redeclare(queue, true, true) })

	repairs := map[string]repair{
		"autodelete": autoDelete,
		"acemq":      autoDelete.under(topology.AceMQ),
		"policy":     onlyArguments(topology.Arguments{"x-queue-type": "stream"}).viaPolicy(),
		"priority":   onlyArguments(topology.Arguments{"x-queue-type": "classic", "x-max-priority": 5}),
		"expires":    addedArguments(topology.Arguments{"x-expires": 600_000, "x-message-ttl": 900_000}),
		"full":       addedArguments(topology.Arguments{"x-max-length": 100, "x-delivery-limit": 0}),
		"single":     addedArguments(topology.Arguments{"x-single-active-consumer": true}),
	}
	for _, convention := range []topology.Convention{topology.Shove, topology.RabbitKit} {
		repairs[string(convention)] = repair{convention: convention, change: func(d *driftedTopic) {
			d.redeclare(d.work, true, true)
			d.remake(d.dead, topology.Arguments{"x-queue-type": "stream"})
			d.fill(100, d.work, d.dead)
		}}
	}
	if !rmqtest.HasVersion(b.broker, "4.3") {
		repairs["transient"] = everyQueue(func(d *driftedTopic, queue string) { d.redeclare(queue, false, false) })
	}

	repairAll(t, b, repairs)
}

func TestRepairOfShardsWaitsOnlyForTraffic(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shards(2, `bindings = [{ exchange = "amq.topic", routing_key = "#" }]`))
	c.Apply()
	objects := b.objects()

	b.remakeExchange("orders-seq-hash", "type", "fanout")
	b.request("POST", "bindings/%s/e/orders-seq-hash/q/orders-seq-0", map[string]string{"routing_key": "1"})
	b.publish("orders-seq-0", 5)
	tftest.Expect(t, c.PlanFails(), `Exchange "orders-seq-hash" cannot be changed while it is used`)

	b.remakeExchange("orders-seq-hash", "type", "fanout")
	b.remake("orders-seq-1", topology.Arguments{"x-max-length": 3})
	c.Apply()
	b.mustHave(objects...)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-seq-0", 5)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestExclusiveQueueIsRepairedOnceItsClientIsGone(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()

	b.request("DELETE", "queues/%s/orders", nil)
	conn := rmqtest.Dial(t, b.broker, b.vhost)
	channel, err := conn.Channel()
	testkit.Must(t, err)
	_, err = channel.QueueDeclare("orders", true, false, true, false, nil)
	testkit.Must(t, err)

	out := c.PlanFails()
	tftest.Expect(t, out, "is exclusive", "was changed outside Terraform", "6 more differences")
	tftest.ExpectNot(t, out, "messages are moved")

	testkit.Must(t, conn.Close())
	c.Apply()
}
