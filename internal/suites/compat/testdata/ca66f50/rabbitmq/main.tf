# Every resource of RabbitMQ, under every convention and strategy that needs no plugin and no new broker.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = "compat" }
}

resource "redeliver_rabbitmq_exchange" "events" {
  name            = "shop.events"
  type            = "topic"
  extra_arguments = { "alternate-exchange" = "amq.fanout" }
}

resource "redeliver_rabbitmq_binding" "invoices" {
  source      = "amq.headers"
  destination = redeliver_rabbitmq_topic.invoices.name
  arguments   = { "x-match" = "all", kind = "invoice", version = 2 }
}

# Everything that belongs to a topic, with settings in arguments.
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic            = "orders"
  extra_arguments  = { "x-queue-leader-locator" = "balanced" }
  ignore_arguments = ["x-max-length"]
}

resource "redeliver_rabbitmq_parked_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic         = "orders"
  delays        = ["5s", "30s", "2m"]
  jitter_shards = 2
  jitter_factor = 0.2
}

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  parked_queue      = redeliver_rabbitmq_parked_queue.orders.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.orders.queues
  park              = "publish"
  retry             = { strategy = "hybrid", max_retries = 12, hold_from = "20s", give_up_after = "1d", jitter = 0.1 }
  bindings          = [{ exchange = redeliver_rabbitmq_exchange.events.name, routing_key = "order.*" }]
}

# The same with settings in policies.
resource "redeliver_rabbitmq_dead_letter_queue" "returns" {
  topic        = "returns"
  settings_via = "policy"
}

resource "redeliver_rabbitmq_parked_queue" "returns" {
  topic        = "returns"
  settings_via = "policy"
}

resource "redeliver_rabbitmq_hold_ladder" "returns" {
  topic        = "returns"
  delays       = ["10s", "1m"]
  settings_via = "policy"
}

resource "redeliver_rabbitmq_topic" "returns" {
  name              = "returns"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.returns.name
  parked_queue      = redeliver_rabbitmq_parked_queue.returns.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.returns.queues
  retry             = { strategy = "republish" }
  settings_via      = "policy"
}

# The least.
resource "redeliver_rabbitmq_dead_letter_queue" "invoices" { topic = "invoices" }

resource "redeliver_rabbitmq_topic" "invoices" {
  name              = "invoices"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.invoices.name
  retry             = { delays = ["1s", "10s"] }
}

# In order.
resource "redeliver_rabbitmq_topic" "ledger" {
  name               = "ledger"
  sequenced          = true
  allow_message_loss = true
  delivery_limit     = 100
  retry              = { max_retries = 0 }
}

# Other conventions.
resource "redeliver_rabbitmq_dead_letter_queue" "mails" {
  topic          = "mails"
  convention     = "shove"
  consumer_group = "eu"
}

resource "redeliver_rabbitmq_hold_ladder" "mails" {
  topic          = "mails"
  convention     = "shove"
  consumer_group = "eu"
  delays         = ["5s"]
}

resource "redeliver_rabbitmq_topic" "mails" {
  name              = "mails"
  convention        = "shove"
  consumer_group    = "eu"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.mails.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.mails.queues
  retry             = { strategy = "republish" }
}

resource "redeliver_rabbitmq_dead_letter_queue" "jobs" {
  topic           = "jobs"
  convention      = "rabbitkit"
  work_queue_type = "classic"
}

resource "redeliver_rabbitmq_topic" "jobs" {
  name              = "jobs"
  convention        = "rabbitkit"
  queue_type        = "classic"
  max_priority      = 5
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.jobs.name
  retry             = { delays = ["1s"], last_delay_repeats = true, max_retries = 3 }
}

resource "redeliver_rabbitmq_dead_letter_queue" "stock" {
  topic      = "stock"
  convention = "acemq"
}

resource "redeliver_rabbitmq_parked_queue" "stock" {
  topic      = "stock"
  convention = "acemq"
}

resource "redeliver_rabbitmq_hold_ladder" "stock" {
  topic      = "stock"
  convention = "acemq"
  delays     = ["5s", "1m"]
}

resource "redeliver_rabbitmq_topic" "stock" {
  name              = "stock"
  convention        = "acemq"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.stock.name
  parked_queue      = redeliver_rabbitmq_parked_queue.stock.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.stock.queues
  retry             = { strategy = "republish" }
}

resource "redeliver_rabbitmq_dead_letter_queue" "tasks" {
  topic      = "tasks"
  convention = "queuey"
}

resource "redeliver_rabbitmq_topic" "tasks" {
  name              = "tasks"
  convention        = "queuey"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.tasks.name
  retry             = { delays = ["1s", "10s"], max_retries = 3 }
}

output "manifests" {
  value = {
    orders   = redeliver_rabbitmq_topic.orders.manifest
    returns  = redeliver_rabbitmq_topic.returns.manifest
    invoices = redeliver_rabbitmq_topic.invoices.manifest
    ledger   = redeliver_rabbitmq_topic.ledger.manifest
    mails    = redeliver_rabbitmq_topic.mails.manifest
    jobs     = redeliver_rabbitmq_topic.jobs.manifest
    stock    = redeliver_rabbitmq_topic.stock.manifest
    tasks    = redeliver_rabbitmq_topic.tasks.manifest
  }
}
