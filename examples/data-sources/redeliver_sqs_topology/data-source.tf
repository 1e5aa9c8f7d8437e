resource "redeliver_sqs_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_sqs_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s", "30s", "2m"] }
}

# For another team's topic, read the manifest from a file: file("orders.json").
data "redeliver_sqs_topology" "orders" {
  manifest = redeliver_sqs_topic.orders.manifest
}

check "orders" {
  assert {
    condition = data.redeliver_sqs_topology.orders.in_order
    error_message = join("\n", [
      for o in data.redeliver_sqs_topology.orders.objects : "${o.name} is ${o.status}" if o.status != "present"
    ])
  }
}
