# The topic of the service in orders.yaml. docs/guides/kubernetes.md explains this example.
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {} # reads REDELIVER_RABBITMQ_ENDPOINTS, _USERNAME and _PASSWORD

resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["1m", "5m"], max_retries = 10 }
  paused            = false
}

output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }
