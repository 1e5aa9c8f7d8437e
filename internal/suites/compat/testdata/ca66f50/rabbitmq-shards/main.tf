# A sequenced topic over shards, which takes the plugin rabbitmq_consistent_hash_exchange.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = "compat-shards" }
}

resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}

resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic           = "orders"
  convention      = "shove"
  delays          = ["5s", "30s"]
  sequence_shards = 2
}

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  convention        = "shove"
  sequenced         = true
  sequence_shards   = 2
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.orders.queues
}

output "manifests" {
  value = { orders = redeliver_rabbitmq_topic.orders.manifest }
}
