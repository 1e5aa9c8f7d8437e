resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s", "30s"] }
}

# Terraform 1.14 and later: terraform apply -invoke=action.redeliver_rabbitmq_replay.orders
action "redeliver_rabbitmq_replay" "orders" {
  config {
    manifest = redeliver_rabbitmq_topic.orders.manifest
    limit    = 1000
    rate     = 50
  }
}
