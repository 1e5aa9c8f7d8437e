# Every resource of RabbitMQ, and the custom convention.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_rabbitmq_vhost" "this" {
  name        = "compat-b90bff2"
  description = "Payments and billing"
  tags        = ["production"]
}

resource "redeliver_rabbitmq_user" "service" {
  name = "compat-b90bff2"
  tags = ["monitoring"]
}

resource "redeliver_rabbitmq_permissions" "service" {
  vhost = redeliver_rabbitmq_vhost.this.name
  user  = redeliver_rabbitmq_user.service.name
  grants = [
    { manifest = redeliver_rabbitmq_topic.payments.manifest, roles = ["consumer", "publisher"] },
    { manifest = redeliver_rabbitmq_topic.mails.manifest, roles = ["operator"] },
  ]
}

resource "redeliver_rabbitmq_dead_letter_queue" "payments" {
  vhost = redeliver_rabbitmq_vhost.this.name
  topic = "payments"
}

resource "redeliver_rabbitmq_parked_queue" "payments" {
  vhost        = redeliver_rabbitmq_vhost.this.name
  topic        = "payments"
  settings_via = "policy"
}

resource "redeliver_rabbitmq_hold_ladder" "payments" {
  vhost  = redeliver_rabbitmq_vhost.this.name
  topic  = "payments"
  delays = ["5s", "30s"]
}

resource "redeliver_rabbitmq_topic" "payments" {
  vhost             = redeliver_rabbitmq_vhost.this.name
  name              = "payments"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.payments.name
  parked_queue      = redeliver_rabbitmq_parked_queue.payments.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.payments.queues
  retry             = { strategy = "republish" }
}

# A shared dead-letter exchange and queue.
resource "redeliver_rabbitmq_exchange" "dlx" {
  vhost = redeliver_rabbitmq_vhost.this.name
  name  = "DLX"
  type  = "direct"
}

resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  vhost      = redeliver_rabbitmq_vhost.this.name
  convention = "custom"
  name       = "failed"
  bindings   = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "billing" }]
}

resource "redeliver_rabbitmq_topic" "billing" {
  vhost             = redeliver_rabbitmq_vhost.this.name
  convention        = "custom"
  name              = "billing"
  queue_type        = "quorum"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  retry             = { delays = ["5s", "30s"] }
  extra_arguments = {
    "x-dead-letter-exchange"    = redeliver_rabbitmq_exchange.dlx.name
    "x-dead-letter-routing-key" = "billing"
  }
}

resource "redeliver_rabbitmq_binding" "billing" {
  vhost       = redeliver_rabbitmq_vhost.this.name
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.billing.name
  routing_key = "invoice.*"
}

# A retry loop.
resource "redeliver_rabbitmq_hold_ladder" "wait" {
  vhost           = redeliver_rabbitmq_vhost.this.name
  convention      = "custom"
  name            = "wait"
  delays          = ["15s"]
  extra_arguments = { "x-dead-letter-exchange" = "" }
  bindings        = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "mails" }]
}

resource "redeliver_rabbitmq_topic" "mails" {
  vhost             = redeliver_rabbitmq_vhost.this.name
  convention        = "custom"
  name              = "mails"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.wait.queues
  retry             = { strategy = "dead_letter_loop", max_retries = 5 }
  extra_arguments = {
    "x-dead-letter-exchange"    = redeliver_rabbitmq_exchange.dlx.name
    "x-dead-letter-routing-key" = "mails"
  }
}

output "manifests" {
  value = {
    payments = redeliver_rabbitmq_topic.payments.manifest
    billing  = redeliver_rabbitmq_topic.billing.manifest
    mails    = redeliver_rabbitmq_topic.mails.manifest
  }
}
