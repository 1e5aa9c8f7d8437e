# Edits of live objects. The test applies edited = false, and kills each resource's update: see kills in
# migration_test.go.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "edited" { default = true }

locals {
  vhost = "compat-959184a0-migration"
  age   = var.edited ? "new" : "old"
}

# New arguments. Each topic is named after the stage at which its migration is killed.
resource "redeliver_rabbitmq_topic" "recreated" {
  for_each           = toset(["emptied", "deleted", "returning", "rebinding"])
  vhost              = local.vhost
  name               = each.key
  allow_message_loss = true
  on_argument_change = "migrate"
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = each.key }]
  extra_arguments    = { "x-max-length" = var.edited ? 2000 : 1000, "x-overflow" = "reject-publish" }
}

# A new name, killed while the old queue is diverted to its successor: the step new_queue.
resource "redeliver_rabbitmq_topic" "renamed" {
  vhost              = local.vhost
  name               = "renamed-${local.age}"
  allow_message_loss = true
  on_argument_change = "migrate"
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "renamed" }]
}

# A new name, killed before the old exchange is deleted: the step new_exchange.
resource "redeliver_rabbitmq_exchange" "events" {
  vhost = local.vhost
  name  = "events-${local.age}"
  type  = "topic"
}

# The next three resources are updated before their topic, and leave steps that wait for it.

# The step rename: the topic dead-letters to the old exchange.
resource "redeliver_rabbitmq_exchange" "dlx" {
  vhost = local.vhost
  name  = "dlx-${local.age}"
  type  = "direct"
}

# The step unbind: the topic dead-letters through the old binding.
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  vhost      = local.vhost
  convention = "custom"
  name       = "failed"
  queue_type = "classic"
  bindings   = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = local.age }]
}

# The step update: the new route back to the topic does not exist yet.
resource "redeliver_rabbitmq_hold_ladder" "wait" {
  vhost           = local.vhost
  convention      = "custom"
  name            = "wait"
  delays          = ["1h"]
  queue_type      = "classic"
  bindings        = [{ exchange = "amq.direct", routing_key = "wait" }]
  extra_arguments = { "x-dead-letter-exchange" = "amq.direct", "x-dead-letter-routing-key" = local.age }
}

resource "redeliver_rabbitmq_topic" "billing" {
  vhost              = local.vhost
  convention         = "custom"
  name               = "billing"
  queue_type         = "classic"
  on_argument_change = "migrate"
  dead_letter_queue  = redeliver_rabbitmq_dead_letter_queue.failed.name
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.direct", routing_key = local.age }]
  extra_arguments = {
    "x-dead-letter-exchange"    = redeliver_rabbitmq_exchange.dlx.name
    "x-dead-letter-routing-key" = local.age
  }
  depends_on = [redeliver_rabbitmq_hold_ladder.wait]
}

# The step move: the topic dead-letters to the old queue by name.
resource "redeliver_rabbitmq_dead_letter_queue" "errors" {
  vhost              = local.vhost
  convention         = "custom"
  name               = "errors-${local.age}"
  queue_type         = "classic"
  on_argument_change = "migrate"
}

resource "redeliver_rabbitmq_topic" "mails" {
  vhost              = local.vhost
  convention         = "custom"
  name               = "mails"
  queue_type         = "classic"
  on_argument_change = "migrate"
  dead_letter_queue  = redeliver_rabbitmq_dead_letter_queue.errors.name
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "mails" }]
  extra_arguments = {
    "x-dead-letter-exchange"    = ""
    "x-dead-letter-routing-key" = redeliver_rabbitmq_dead_letter_queue.errors.name
  }
}
