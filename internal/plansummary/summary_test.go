package plansummary_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

var brokers = []string{"rabbitmq", "sqs", "nats", "redis", "kafka"}

const payments = "topic.payments"

// limit returns the pairs that give the topic payments a delivery limit.
func limit(n string) []string {
	return []string{`"delivery_limit":null`, `"delivery_limit":` + n, `limit":"50"`, `limit":"` + n + `"`}
}

func TestNoChangedResourceIsOmitted(t *testing.T) {
	t.Parallel()
	for _, broker := range brokers {
		for _, actions := range []string{"update", "delete", "delete create", "forget", "create forget", "future"} {
			p := newPlan(t, broker)
			for _, c := range p.changes {
				p.act(strings.TrimPrefix(c.Address, p.prefix), strings.Fields(actions)...)
			}

			text := p.encode(p.summary())
			for _, c := range p.changes {
				if n := strings.Count(text, `"`+c.Address+`"`); n != 1 {
					t.Errorf("%s %s is listed %d times", actions, c.Address, n)
				}
			}
		}
	}
}

func TestEveryDeletedResourceHasAnEffect(t *testing.T) {
	t.Parallel()
	for _, broker := range brokers {
		p := newPlan(t, broker)
		for _, c := range p.changes {
			p.drift(strings.TrimPrefix(c.Address, p.prefix))
		}

		summary := p.summary()
		resources := summary.Others
		for _, topic := range summary.Topics {
			resources = append(resources, topic.Resources...)
		}

		for _, r := range resources {
			if len(r.Drift) == 0 || r.Drift[0].Effect == "" || r.Drift[0].Outcome != "repaired" || len(r.Edits) > 0 {
				t.Errorf("%+v", r)
			}
		}
	}
}

func TestActions(t *testing.T) {
	t.Parallel()
	check(t, map[string]scenario{
		"nothing": {"nats", func(*plan) {}, []string{"changes no redeliver resource", "Warnings are not"}, nil},
		"a new queue has no effect": {
			"rabbitmq", func(p *plan) {
				p.act(payments, "create")
				p.set(payments, "before", "null")
			},
			[]string{"creates queue payments\n", `retry.delays = ["5s", "30s"]`},
			[]string{"effect", "redeploy"},
		},
		"an argument": {
			"rabbitmq", func(p *plan) { p.edit(payments, limit("70")...) },
			[]string{"delivery_limit unset -> 70", "recreates queue payments. Its stored messages are moved", "70 redeliveries"},
			[]string{"drift"},
		},
		"a backlog that is deleted": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.edit(payments, `change":null`, `change":"replace"`, `empty":false`, `empty":true`)
			},
			[]string{"Loss: queue payments", "Its stored messages are deleted"},
			[]string{"moved"},
		},
		"a queue's own policy": {
			"rabbitmq", func(p *plan) {
				p.edit("parked_queue.payments", `"apply-to"`, `"max-length":"9","apply-to"`,
					`"extra_arguments":null`, `"extra_arguments":{"x-max-length":9}`)
			},
			[]string{"updates policy of queue payments-parked", "at most 9 messages"},
			[]string{"recreate"},
		},
		"a binding": {
			"rabbitmq", func(p *plan) { p.edit("topic.refunds", `"refund.*"`, `"credit.*"`) },
			[]string{"creates binding amq.topic (credit.*)", "removes binding amq.topic (refund.*)", "no longer be delivered"},
			[]string{"drift"},
		},
		"a rename": {
			"sqs", func(p *plan) { p.edit("parked_queue.payments", "-parked", "-unread") },
			[]string{"with 95c36910-payments-unread. No message moves"},
			nil,
		},
		"a pause": {
			"redis", func(p *plan) { p.edit(payments, `\"final\"`, `\"paused\": true, \"final\"`) },
			[]string{"manifest.paused unset -> true", "Consumers pause"},
			nil,
		},
		"a newer manifest": {
			"redis", func(p *plan) { p.edit(payments, `\"version\": 1`, `\"version\": 2`) },
			[]string{"cannot read the manifest"},
			nil,
		},
		"a newer type": {
			"nats", func(p *plan) {
				p.edit(payments, `"max_messages":1000`, `"max_messages":5`)
				p.at(payments).Type = "redeliver_future_thing"
			},
			[]string{"max_messages 1000 -> 5"},
			nil,
		},
		"a new queue's count": {
			"sqs", func(p *plan) {
				p.act(payments, "create")
				p.set(payments, "before", "null")
			},
			[]string{"Its maxReceiveCount is 50.", `set dead_letter_via = "redrive"`},
			nil,
		},
		"deposed": {
			"sqs", func(p *plan) {
				old := *p.at(payments)
				old.Deposed = "00000001"
				old.Change = object{"actions": []string{"delete"}, "before": old.Change["before"]}
				p.changes = append(p.changes, &old)
			},
			[]string{"delete redeliver_sqs_topic.payments (deposed", "unless it is empty"},
			nil,
		},
		"forget": {
			"kafka", func(p *plan) { p.act(payments, "forget") }, []string{"stay on the broker"}, []string{"delete"},
		},
		"deferred changes and actions": {
			"sqs", func(p *plan) {
				p.rest["deferred_changes"] = []object{{"resource_change": p.at(payments)}}
				p.rest["action_invocations"] = []object{{"address": "action.x", "type": "redeliver_rabbitmq_replay"}}
				p.rest["complete"] = false
			},
			[]string{"defer redeliver_sqs_topic.payments", "invoke action.x", "is partial"},
			nil,
		},
		"a list that starts with an unknown value": {
			"rabbitmq", func(p *plan) {
				p.edit(payments)
				p.set(payments, "after_unknown", `{"retry":{"delays":[true,false]}}`)
			},
			[]string{`[(unknown), "30s"]`},
			[]string{"roles"},
		},
		"a rename that may delete": {
			"sqs", func(p *plan) {
				p.edit("parked_queue.payments", "-parked", "-unread")
				p.set("parked_queue.payments", "after_unknown", `{"delete_non_empty":true}`)
			},
			[]string{"unknown until the apply"},
			[]string{"keeps its messages"},
		},
		"a replacement with another binding": {
			"rabbitmq", func(p *plan) {
				p.edit("topic.refunds", `"refund.*"`, `"credit.*"`)
				p.act("topic.refunds", "delete", "create")
			},
			[]string{"refund.*", "credit.*"},
			nil,
		},
		"unknown": {
			"rabbitmq", func(p *plan) {
				p.edit(payments)
				p.set(payments, "after_unknown", `{"arguments":true,"manifest":true,"retry":{"delays":[false,true]}}`)
			},
			[]string{`["5s", (unknown)]`, "are unknown until the apply", "manifest is unknown"},
			[]string{"remove", "recreate"},
		},
	})
}

func TestDrift(t *testing.T) {
	t.Parallel()
	const changed = "x-delivery-limit of queue payments is 3 on the broker, 50 in the "

	check(t, map[string]scenario{
		"repaired": {
			"rabbitmq", func(p *plan) { p.drift(payments, limit("3")...) },
			[]string{"repairs drift: " + changed + "configuration.", "recreates queue payments", "need no redeploy"},
			[]string{"delivery_limit", "3 -> 50"},
		},
		"ignored": {
			"rabbitmq", func(p *plan) {
				p.drift(payments, limit("3")...)
				p.edit(payments, limit("3")...)
				p.act(payments, "no-op")
			},
			[]string{"keeps drift: " + changed + "state."},
			[]string{"recreate", "repair"},
		},
		"edited too": {
			"rabbitmq", func(p *plan) {
				p.drift(payments, limit("3")...)
				p.edit(payments, limit("70")...)
			},
			[]string{"supersedes drift: " + changed, "delivery_limit unset -> 70"},
			nil,
		},
		"saved by an earlier refresh": {
			"rabbitmq", func(p *plan) {
				p.drift("hold_ladder.payments", `"5000"`, `"1000"`)
				p.drifts = nil
			},
			[]string{"repairs drift: x-message-ttl of queue payments-hold-5s is 1000 on the broker, 5000 in"},
			nil,
		},
		"in a failed plan": {
			"rabbitmq", func(p *plan) {
				p.drift(payments, limit("3")...)
				p.changes = nil
				p.rest["errored"] = true
			},
			[]string{"The plan failed", "drift, repair unknown: " + changed},
			[]string{"need no redeploy"},
		},
		"an exchange": {
			"rabbitmq", func(p *plan) { p.drift("exchange.dlx", "direct", "fanout") },
			[]string{"repairs drift: type of exchange DLX is", "every bound queue", "recreates exchange DLX"},
			nil,
		},
		"a redrive policy and tags": {
			"sqs", func(p *plan) { p.drift(payments, `Count\":50`, `Count\":2`, `"shop"`, `"ops"`) },
			[]string{"2 receives instead of 50", `repairs drift: tags.team is "ops" on the broker, "shop" in`},
			[]string{"deadLetterTargetArn", "tags_all"},
		},
		"a retention": {
			"kafka", func(p *plan) { p.drift(payments, `"1209600000"`, `"1000"`) },
			[]string{"of Kafka topic payments is 1000 on the broker, 1209600000 in the configuration", "Kafka deletes"},
			nil,
		},
	})
}

func TestTopicsOfTheSameNameStayApart(t *testing.T) {
	t.Parallel()
	for name, vhost := range map[string]string{"two vhosts": "other", "two aliases": "compat-95c36910"} {
		p := newPlan(t, "rabbitmq")
		p.edit("hold_ladder.payments", `"30s"`, `"40s"`)

		var configured []object
		for _, c := range slices.Clone(p.changes) {
			var twin change
			_ = json.Unmarshal(p.replaced(c, "compat-95c36910", vhost), &twin)
			twin.Address = `module.b["]"].` + c.Address
			p.changes = append(p.changes, &twin)
			configured = append(configured, object{"address": c.Address, "provider_config_key": "redeliver.b"})
		}
		if name == "two aliases" {
			calls := object{"b": object{"module": object{"resources": configured}}}
			p.rest["configuration"] = object{"root_module": object{"module_calls": calls}}
		}

		if s := p.summary(); len(s.Topics) != 2 || len(s.Others) > 0 {
			t.Errorf("%s:\n%s", name, s.Text())
		}
	}
}
