resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s", "30s", "2m"] }
}

# Each instance reports this digest once it uses the manifest.
output "policy" {
  value = provider::redeliver::policy_digest(redeliver_rabbitmq_topic.orders.manifest)
}
