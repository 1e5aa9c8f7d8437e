# Two services on one stream. The test creates the stream EVENTS.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_nats_dead_letter_queue" "each" {
  for_each = toset(["billing", "audit"])
  topic    = each.key
}

resource "redeliver_nats_topic" "each" {
  for_each          = redeliver_nats_dead_letter_queue.each
  name              = each.key
  existing_stream   = "EVENTS"
  subjects          = ["events.paid"]
  dead_letter_queue = each.value.name
}

output "manifests" {
  value = { for name, topic in redeliver_nats_topic.each : name => topic.manifest }
}
