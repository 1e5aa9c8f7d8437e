package plansummary_test

import (
	"strings"
	"testing"
)

func (p *plan) setSensitiveVariable(value string) {
	p.rest["variables"] = object{"secret": object{"value": value}, "plain": object{"value": "an unused variable"}}
	p.rest["configuration"] = object{"root_module": object{"variables": object{"secret": object{"sensitive": true}}}}
}

func (p *plan) setProviderReference(reference string) {
	expressions := object{"rabbitmq": object{"references": []string{reference}}}
	p.rest["configuration"].(object)["provider_config"] = object{
		"redeliver": object{"name": "redeliver", "expressions": expressions},
	}
}

func TestASensitiveNameIsHiddenInAllResources(t *testing.T) {
	t.Parallel()
	for _, broker := range brokers {
		p := newPlan(t, broker)
		p.set(payments, "after_sensitive", `{"name":true}`)
		for _, c := range p.changes {
			c.Change["actions"] = []string{"create"}
			c.Change["before"] = nil
			c.Address = strings.Replace(c.Address, ".payments", ".this", 1)
		}

		if s := p.summary(); strings.Contains(p.encode(s), "payments") || !strings.Contains(s.Text(), "shortest on") {
			t.Error(s.Text())
		}
	}
}

func TestAVHostThatDerivesFromASecret(t *testing.T) {
	t.Parallel()
	const vhost = "compat-95c36910"
	for secret, isSource := range map[string]bool{
		"COMPAT-95C36910": true,
		`{"vhost": "compat-95c36910", "password": "x"}`: true,
		`{"brokers": [{"tenant": "95c36910"}]}`:         true,
		"a long password":                               false,
		`{"password": "comp", "port": 5, "tls": true}`:  false,
	} {
		p := newPlan(t, "rabbitmq")
		p.edit(payments, limit("70")...)
		p.setSensitiveVariable(secret)
		p.setProviderReference("var.secret")

		if text := p.summary().Text(); strings.Contains(text, vhost) == isSource || !strings.Contains(text, "payments") {
			t.Errorf("with the secret %s:\n%s", secret, text)
		}
	}
}

func TestAShortSecretAsAPartOfAVHost(t *testing.T) {
	t.Parallel()
	p := newPlan(t, "rabbitmq")
	p.edit(payments, "compat-95c36910", "prod-acme")
	p.setSensitiveVariable("acme")
	p.setProviderReference("var.secret")

	if text := p.encode(p.summary()); strings.Contains(text, "acme") || !strings.Contains(text, "(sensitive)") {
		t.Error(text)
	}
}

func TestSensitiveValues(t *testing.T) {
	t.Parallel()
	addToken := func(p *plan, marks string) {
		p.edit(payments, `"extra_arguments":null`, `"extra_arguments":{"x-token":"hush"}`,
			`"x-overflow":`, `"x-token":"\"hush\"","x-overflow":`)
		p.edit(payments, limit("70")...)
		p.set(payments, "after_sensitive", marks)
	}

	check(t, map[string]scenario{
		"a number that is no longer marked": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("4711")...)
				p.set(payments, "before_sensitive", `{"delivery_limit":true}`)
			},
			[]string{"x-delivery-limit (sensitive) -> (sensitive)", "recreates queue payments"},
			[]string{"4711", "50"},
		},
		"one argument": {
			"rabbitmq", func(p *plan) { addToken(p, `{"extra_arguments":{"x-token":true}}`) },
			[]string{"x-token unset -> (sensitive)", "x-delivery-limit 50 -> 70"},
			[]string{"hush"},
		},
		"all arguments": {
			"rabbitmq", func(p *plan) { addToken(p, `{"extra_arguments":true}`) },
			[]string{"extra_arguments unset -> (sensitive)"},
			[]string{"hush", "x-token"},
		},
		"a duration in another unit": {
			"sqs", func(p *plan) {
				p.drift("topic.billing", `"45s"`, `"2m"`, `"45"`, `"120"`)
				p.set("topic.billing", "after_sensitive", `{"visibility_timeout":true}`)
			},
			[]string{"VisibilityTimeout of", "is (sensitive) on the broker, (sensitive) in"},
			[]string{"45", "120", "2m"},
		},
		"a ladder's delay": {
			"rabbitmq", func(p *plan) {
				p.edit("hold_ladder.payments", "30s", "47s", "30000", "47000")
				p.edit(payments, "30s", "47s")
				p.set("hold_ladder.payments", "after_sensitive", `{"delays":[false,true]}`)
			},
			[]string{"replaces queue (sensitive) with (sensitive)"},
			[]string{"47", "30s"},
		},
		"a binding's key": {
			"rabbitmq", func(p *plan) {
				p.edit("topic.refunds", `"refund.*"`, `"pin.4711"`)
				p.set("topic.refunds", "after_sensitive", `{"bindings":true}`)
			},
			[]string{"creates binding"},
			[]string{"4711", "pin"},
		},
		"a key's punctuation": {
			"rabbitmq", func(p *plan) {
				p.edit("topic.refunds", `"refund.*"`, `"*.#"`)
				p.set("topic.refunds", "after_sensitive", `{"bindings":true}`)
			},
			[]string{"creates binding"},
			[]string{"*.#", ".*"},
		},
		"an argument in the effect of another": {
			"rabbitmq", func(p *plan) {
				c := p.at("parked_queue.payments").Change
				c["before"] = p.replaced(c["before"],
					`"extra_arguments":null`, `"extra_arguments":{"x-dead-letter-exchange":"hush"}`,
					`"x-queue-type":`, `"x-dead-letter-exchange":"\"hush\"","x-queue-type":`)
				c["after"] = c["before"]
				p.drift("parked_queue.payments", `"x-queue-type":`,
					`"x-dead-letter-routing-key":"\"k\"","x-message-ttl":"5","x-max-length":"5","x-queue-type":`)
				p.set("parked_queue.payments", "after_sensitive", `{"extra_arguments":true}`)
			},
			[]string{"x-message-ttl"},
			[]string{"hush"},
		},
		"a deleted policy": {
			"rabbitmq", func(p *plan) {
				p.act("policy.jobs", "delete")
				p.set("policy.jobs", "before_sensitive", `{"definition":true}`)
			},
			[]string{"deletes policy jobs"},
			[]string{"10000", "DLX"},
		},
		"a whole resource": {
			"nats", func(p *plan) {
				p.edit(payments, "1000", "4711")
				p.set(payments, "after_sensitive", "true")
			},
			[]string{"Topic (sensitive)"},
			[]string{"4711"},
		},
		"the provider's vhost": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.setSensitiveVariable("compat-95c36910")
			},
			[]string{"on RabbitMQ in (sensitive)", "50 -> 70"},
			[]string{"compat", "unused"},
		},
		"a secret of another provider": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.rest["variables"] = object{"db": object{"value": object{"user": "payments", "pool": "70"}}}
				p.rest["configuration"] = object{"root_module": object{"variables": object{"db": object{"sensitive": true}}}}
			},
			[]string{"Topic payments", "50 -> 70"},
			[]string{"sensitive"},
		},
		"a secret that equals the vhost, and that the provider block does not use": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.setSensitiveVariable("compat-95c36910")
				p.setProviderReference("var.plain")
			},
			nil,
			[]string{"sensitive"},
		},
		"a vhost through a local": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.setSensitiveVariable("95c36910")
				p.setProviderReference("local.vhost")
			},
			[]string{"on RabbitMQ in (sensitive)"},
			[]string{"95c36910"},
		},
		"a short password is no part of a word": {
			"rabbitmq", func(p *plan) {
				p.edit(payments, limit("70")...)
				p.setSensitiveVariable("pay")
			},
			nil,
			[]string{"sensitive"},
		},
	})
}
