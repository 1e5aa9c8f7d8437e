# Every resource of Redis. The test creates the stream events.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_redis_dead_letter_queue" "payments" { topic = "payments" }

resource "redeliver_redis_parked_queue" "payments" { topic = "payments" }

resource "redeliver_redis_topic" "payments" {
  name              = "payments"
  dead_letter_queue = redeliver_redis_dead_letter_queue.payments.name
  parked_queue      = redeliver_redis_parked_queue.payments.name
  retry             = { delays = ["5s", "30s"], max_retries = 5, give_up_after = "1d", jitter = 0.1 }
  lease             = "1m"
  keep_acked        = "1h"
}

resource "redeliver_redis_dead_letter_queue" "billing" {
  topic           = "billing"
  existing_stream = "events"
}

resource "redeliver_redis_topic" "billing" {
  name              = "billing"
  existing_stream   = "events"
  group             = "biller"
  start_at          = "end"
  body_field        = "data"
  dead_letter_queue = redeliver_redis_dead_letter_queue.billing.name
  retry             = { delays = ["1s"] }
}

resource "redeliver_redis_topic" "mails" {
  name               = "mails"
  convention         = "shove"
  allow_message_loss = true
  retry              = { delays = ["1s"] }
}

resource "redeliver_redis_topic" "paused" {
  name               = "paused"
  paused             = true
  allow_message_loss = true
  retry              = { delays = ["1s", "1s", "5s"] }
}

# The default delays.
resource "redeliver_redis_dead_letter_queue" "shortest" {
  topic = "shortest"
}

resource "redeliver_redis_topic" "shortest" {
  name              = "shortest"
  dead_letter_queue = redeliver_redis_dead_letter_queue.shortest.name
}

output "manifests" {
  value = {
    payments = redeliver_redis_topic.payments.manifest
    billing  = redeliver_redis_topic.billing.manifest
    paused   = redeliver_redis_topic.paused.manifest
    shortest = redeliver_redis_topic.shortest.manifest
    mails    = redeliver_redis_topic.mails.manifest
  }
}

output "policies" {
  value = {
    payments = provider::redeliver::policy_digest(redeliver_redis_topic.payments.manifest)
    paused   = provider::redeliver::policy_digest(redeliver_redis_topic.paused.manifest)
  }
}
