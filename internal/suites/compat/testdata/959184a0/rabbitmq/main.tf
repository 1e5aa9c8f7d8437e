# Every resource of RabbitMQ, and the custom convention.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_rabbitmq_vhost" "this" {
  name        = "compat-959184a0"
  description = "Payments and billing"
  tags        = ["production"]

  default_queue_type  = "classic"
  deletion_protection = false
  delete_non_empty    = true
}

resource "redeliver_rabbitmq_user" "service" {
  name = "compat-959184a0"
  tags = ["monitoring"]
}

resource "redeliver_rabbitmq_permissions" "service" {
  vhost = redeliver_rabbitmq_vhost.this.name
  user  = redeliver_rabbitmq_user.service.name
  grants = [
    { manifest = redeliver_rabbitmq_topic.payments.manifest, roles = ["consumer", "publisher"] },
    { manifest = redeliver_rabbitmq_topic.mails.manifest, roles = ["operator", "confirming_consumer"] },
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

  allow_default_exchange_loss = true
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

# A dead-letter route from a policy.
resource "redeliver_rabbitmq_policy" "jobs" {
  vhost    = redeliver_rabbitmq_vhost.this.name
  name     = "jobs"
  pattern  = "^jobs$"
  apply_to = "queues"
  priority = 10
  definition = {
    "dead-letter-exchange"    = redeliver_rabbitmq_exchange.dlx.name
    "dead-letter-routing-key" = "billing"
    "max-length"              = 10000
  }
  depends_on = [redeliver_rabbitmq_dead_letter_queue.failed]
}

resource "redeliver_rabbitmq_topic" "jobs" {
  vhost             = redeliver_rabbitmq_vhost.this.name
  convention        = "custom"
  name              = "jobs"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  retry             = { delays = ["5s"] }
  depends_on        = [redeliver_rabbitmq_policy.jobs]
}

# A topic of a named convention that shares another topic's dead-letter queue.
resource "redeliver_rabbitmq_topic" "refunds" {
  vhost              = redeliver_rabbitmq_vhost.this.name
  name               = "refunds"
  dead_letter_queue  = redeliver_rabbitmq_dead_letter_queue.payments.name
  dead_letter_via    = "publish"
  on_argument_change = "migrate"
  exclusive_bindings = true
  retry              = { delays = ["5s", "30s", "2m"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "refund.*" }]
}

resource "redeliver_rabbitmq_topic" "paused" {
  vhost              = redeliver_rabbitmq_vhost.this.name
  name               = "paused"
  paused             = true
  allow_message_loss = true
  retry              = { delays = ["1s", "1s", "5s"] }
}

# The default delays.
resource "redeliver_rabbitmq_dead_letter_queue" "shortest" {
  vhost = redeliver_rabbitmq_vhost.this.name
  topic = "shortest"
}

resource "redeliver_rabbitmq_topic" "shortest" {
  vhost             = redeliver_rabbitmq_vhost.this.name
  name              = "shortest"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.shortest.name
}

# A read-only user.
resource "redeliver_rabbitmq_user" "reader" {
  name = "compat-959184a0-reader"
  tags = ["monitoring"]
}

resource "redeliver_rabbitmq_permissions" "reader" {
  vhost  = redeliver_rabbitmq_vhost.this.name
  user   = redeliver_rabbitmq_user.reader.name
  grants = []
}

output "manifests" {
  value = {
    payments = redeliver_rabbitmq_topic.payments.manifest
    billing  = redeliver_rabbitmq_topic.billing.manifest
    paused   = redeliver_rabbitmq_topic.paused.manifest
    shortest = redeliver_rabbitmq_topic.shortest.manifest
    mails    = redeliver_rabbitmq_topic.mails.manifest
    jobs     = redeliver_rabbitmq_topic.jobs.manifest
    refunds  = redeliver_rabbitmq_topic.refunds.manifest
  }
}

output "policies" {
  value = {
    payments = provider::redeliver::policy_digest(redeliver_rabbitmq_topic.payments.manifest)
    paused   = provider::redeliver::policy_digest(redeliver_rabbitmq_topic.paused.manifest)
  }
}
