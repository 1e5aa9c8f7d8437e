package plansummary_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// setLive changes a resource in the state, on the broker and in the plan.
func (p *plan) setLive(address string, pairs ...string) {
	c := p.at(address).Change
	c["before"] = p.replaced(c["before"], pairs...)
	c["after"] = c["before"]
}

func TestRabbitMQEffectsConsiderTheQueue(t *testing.T) {
	t.Parallel()
	const dead = "dead_letter_queue.payments"
	withTTL := func(p *plan) {
		p.setLive(dead, `"extra_arguments":null`, `"extra_arguments":{"x-message-ttl":1209600000}`,
			`"x-queue-type":`, `"x-message-ttl":"1209600000","x-queue-type":`)
	}

	check(t, map[string]scenario{
		"a shorter TTL deletes dead letters": {
			"rabbitmq", func(p *plan) {
				withTTL(p)
				p.edit(dead, "1209600000", "10000")
			},
			[]string{
				"Possible loss: queue payments-dlq",
				"After the apply: RabbitMQ deletes dead letters after 10s instead of 14d",
			},
			[]string{"kept", "leave this queue"},
		},
		"a longer TTL loses nothing": {
			"rabbitmq", func(p *plan) {
				withTTL(p)
				p.edit(dead, "1209600000", "2419200000")
			},
			[]string{"after 28d instead of 14d"},
			[]string{"loss"},
		},
		"a rename with a shorter TTL": {
			"rabbitmq", func(p *plan) {
				withTTL(p)
				p.edit(dead, "1209600000", "10000", "payments-dlq", "payments-failed")
			},
			[]string{"Possible loss: queue payments-dlq", "after 10s"},
			nil,
		},
		"a new length limit is an edit": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, `"extra_arguments":null`, `"extra_arguments":{"x-max-length":9}`,
					`"x-overflow":`, `"x-max-length":"9","x-overflow":`)
			},
			[]string{"holds at most 9 messages, and then refuses new ones"},
			[]string{"without bound", "loss"},
		},
		"a policy's TTL on a queue with a dead-letter exchange": {
			"rabbitmq", func(p *plan) {
				p.setLive("policy.jobs", `"^jobs$"`, `"^payments$"`, `"dead-letter-exchange":"DLX",`, "")
				p.edit("policy.jobs", `"max-length"`, `"message-ttl":2000,"max-length"`)
			},
			[]string{"affects queue payments", "dead-letters messages after 2s."},
			[]string{"delete", "loss"},
		},
		"a policy's TTL on a dead-letter queue": {
			"rabbitmq", func(p *plan) {
				p.setLive("policy.jobs", `"^jobs$"`, `"^payments-dlq$"`, `"dead-letter-exchange":"DLX",`, "")
				p.edit("policy.jobs", `"max-length"`, `"message-ttl":2000,"max-length"`)
			},
			[]string{"Possible loss: queue payments-dlq", "After the apply: RabbitMQ deletes dead letters after 2s."},
			nil,
		},
		"a policy's TTL on unknown queues": {
			"rabbitmq", func(p *plan) {
				p.setLive("policy.jobs", `"^jobs$"`, `"^theirs"`, `"dead-letter-exchange":"DLX",`, "")
				p.edit("policy.jobs", `"max-length"`, `"message-ttl":2000,"max-length"`)
			},
			[]string{"Possible loss: policy jobs", "after 2s, unless the queue has a dead-letter exchange"},
			nil,
		},
		"a new policy with a TTL on unknown queues": {
			"rabbitmq", func(p *plan) {
				p.edit("policy.jobs", `"^jobs$"`, `"^theirs"`, `"dead-letter-exchange":"DLX",`, `"message-ttl":2000,`)
				p.act("policy.jobs", "create")
				p.set("policy.jobs", "before", "null")
			},
			[]string{"Possible loss: policy jobs", "after 2s, unless the queue has a dead-letter exchange"},
			nil,
		},
		"a destroy drops new messages": {
			"rabbitmq", func(p *plan) { p.act(payments, "delete") },
			[]string{"unless it is empty. Afterwards, RabbitMQ drops new messages"},
			nil,
		},
	})
}

func TestStreamEffects(t *testing.T) {
	t.Parallel()
	onExisting := func(p *plan, pairs ...string) {
		p.setLive(payments, append(pairs, `"existing_stream":null`, `"existing_stream":"payments"`)...)

		var values object
		testkit.Must(p.t, json.Unmarshal([]byte(p.encode(p.at(payments).Change["before"])), &values))
		if p.prefix == "redeliver_nats_" {
			values["stream_settings"] = nil
		}
		p.at(payments).Change["before"], p.at(payments).Change["after"] = values, values
	}
	const consumer = `"consumer_settings":{"ack_policy":"explicit","ack_wait":"1m","deliver_policy":"%s",` +
		`"max_ack_pending":"500","replay_policy":"instant"}`

	check(t, map[string]scenario{
		"a repaired consumer skips": {
			"nats", func(p *plan) {
				onExisting(p, `"deliver_policy":"all"`, `"deliver_policy":"new"`)
				p.drift(payments, fmt.Sprintf(consumer, "new"), `"consumer_settings":{}`)
			},
			[]string{"Loss: consumer payments-consumer", "skips all unread"},
			nil,
		},
		"a repaired consumer depends on the retention": {
			"nats", func(p *plan) {
				onExisting(p)
				p.drift(payments, fmt.Sprintf(consumer, "all"), `"consumer_settings":{}`)
			},
			[]string{`repeats those that were acked if the stream's retention is "limits"`},
			nil,
		},
		"a repaired group repeats": {
			"redis", func(p *plan) { p.drift(payments, `"group":"present"`, `"group":"absent"`) },
			[]string{"repeats the acked entries"},
			nil,
		},
		"a replaced group skips": {
			"redis", func(p *plan) {
				onExisting(p, `"start_at":null`, `"start_at":"end"`, `"expiry":"absent",`, "")
				p.act(payments, "delete", "create")
			},
			[]string{"Possible loss: group redeliver", "skips all unread"},
			nil,
		},
		"a stream that is left to another owner": {
			"redis", func(p *plan) {
				p.edit(payments, `"existing_stream":null`, `"existing_stream":"payments"`, `"expiry":"absent",`, "",
					`"delete_non_empty":false`, `"delete_non_empty":true`)
			},
			[]string{"stops managing it"},
			[]string{"loss", "deleted"},
		},
		"no dead-letter queue": {
			"kafka", func(p *plan) { p.edit(payments, `"dead_letter_queue":"payments-dlq"`, `"dead_letter_queue":null`) },
			[]string{"Possible loss", "will discard"},
			nil,
		},
	})
}

func TestFailedChecks(t *testing.T) {
	t.Parallel()
	withCheck := func(status string) func(*plan) {
		return func(p *plan) {
			p.rest["checks"] = []object{{"instances": []object{{
				"address": object{"to_display": "check.drift"}, "status": status,
				"problems": []object{{"message": "queue payments is drifted\n  in compat-95c36910"}},
			}}}}
		}
	}

	check(t, map[string]scenario{
		"failed": {
			"rabbitmq", withCheck("fail"),
			[]string{"Failure: check.drift", "payments is drifted."},
			[]string{"no drift"},
		},
		"passed": {"rabbitmq", withCheck("pass"), []string{"shows no drift"}, []string{"check.drift"}},
		"with a sensitive name": {
			"rabbitmq", func(p *plan) {
				withCheck("fail")(p)
				p.set(payments, "after_sensitive", `{"name":true}`)
				p.setSensitiveVariable("compat-95c36910")
			},
			[]string{"queue (sensitive) is drifted"},
			[]string{"payments", "compat"},
		},
	})
}

func TestRetriesMoveToTheQueueThatTheApplyChooses(t *testing.T) {
	t.Parallel()
	const ladder = "hold_ladder.payments"
	check(t, map[string]scenario{
		"a tier that stays is long enough": {
			"rabbitmq", func(p *plan) { p.edit(ladder, "5s", "6h", `"5000"`, `"21600000"`) },
			[]string{"replaces queue payments-hold-5s with payments-hold-30s", "creates queue payments-hold-6h"},
			[]string{"with payments-hold-6h"},
		},
		"the new tier is the closest": {
			"rabbitmq", func(p *plan) { p.edit(ladder, "5s", "9s", `"5000"`, `"9000"`) },
			[]string{"replaces queue payments-hold-5s with payments-hold-9s"},
			[]string{"creates queue"},
		},
		"no tier is long enough": {
			"rabbitmq", func(p *plan) { p.edit(ladder, "30s", "1s", `"30000"`, `"1000"`) },
			[]string{"replaces queue payments-hold-30s with payments-hold-5s", "creates queue payments-hold-1s"},
			nil,
		},
	})
}

func TestOldNamesOnRabbitMQ(t *testing.T) {
	t.Parallel()
	const (
		unset     = `"acknowledge_warnings":null`
		releasing = `"acknowledge_warnings":["unused_queue_name:payments"]`
		stays     = "the old queue stays"
		deleted   = "If a rename has kept the old queue, the apply moves its messages and deletes it"
	)

	check(t, map[string]scenario{
		"a renamed work queue may stay": {
			"rabbitmq", func(p *plan) { p.edit(payments, "payments", "sales") },
			[]string{"replaces queue payments with sales", stays},
			[]string{deleted},
		},
		"a rename with a released name": {
			"rabbitmq", func(p *plan) { p.edit(payments, unset, releasing, "payments", "sales") },
			[]string{"replaces queue payments with sales"},
			[]string{stays},
		},
		"a release deletes the old queue": {
			"rabbitmq", func(p *plan) {
				p.setLive(payments, "payments", "sales")
				p.edit(payments, unset, releasing)
			},
			[]string{deleted},
			[]string{"loss"},
		},
		"an accepted loss releases it too": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, `"allow_default_exchange_loss":null`, `"allow_default_exchange_loss":true`)
			},
			[]string{deleted},
			nil,
		},
		"another warning releases nothing": {
			"rabbitmq", func(p *plan) {
				p.setLive(payments, unset, releasing)
				p.edit(payments, `["unused_queue_name:`, `["policy","unused_queue_name:`)
			},
			[]string{"acknowledge_warnings"},
			[]string{deleted},
		},
	})
}
