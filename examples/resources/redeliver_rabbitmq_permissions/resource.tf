resource "redeliver_rabbitmq_dead_letter_queue" "charges" { topic = "charges" }

resource "redeliver_rabbitmq_topic" "charges" {
  name              = "charges"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.charges.name
  retry             = { delays = ["5s", "30s", "2m"] }
  bindings          = [{ exchange = "amq.topic", routing_key = "charge.*" }]
}

# A user without a password logs in with a client certificate.
resource "redeliver_rabbitmq_user" "service" { name = "payments-service" }

# The plan shows the computed patterns of configure, write and read.
resource "redeliver_rabbitmq_permissions" "service" {
  user = redeliver_rabbitmq_user.service.name
  grants = [
    { manifest = redeliver_rabbitmq_topic.charges.manifest, roles = ["consumer", "publisher"] },
  ]
}
