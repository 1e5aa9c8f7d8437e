# Topics whose retries the broker delays, which RabbitMQ can since 4.3.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = "compat-delayed" }
}

resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { strategy = "broker_delayed", delay_min = "5s", delay_max = "2m" }
}

resource "redeliver_rabbitmq_dead_letter_queue" "returns" { topic = "returns" }

resource "redeliver_rabbitmq_topic" "returns" {
  name              = "returns"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.returns.name
  retry             = { strategy = "broker_delayed", delay_min = "5s", delay_max = "2m" }
  settings_via      = "arguments"
}

output "manifests" {
  value = {
    orders  = redeliver_rabbitmq_topic.orders.manifest
    returns = redeliver_rabbitmq_topic.returns.manifest
  }
}
