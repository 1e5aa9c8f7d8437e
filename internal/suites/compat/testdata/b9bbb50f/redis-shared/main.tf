# Two services on one stream. The test creates the stream events.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_redis_dead_letter_queue" "each" {
  for_each        = toset(["billing", "audit"])
  topic           = each.key
  existing_stream = "events"
}

resource "redeliver_redis_topic" "each" {
  for_each          = redeliver_redis_dead_letter_queue.each
  name              = each.key
  existing_stream   = "events"
  start_at          = "end"
  dead_letter_queue = each.value.name
}

output "manifests" {
  value = { for name, topic in redeliver_redis_topic.each : name => topic.manifest }
}
