# Every resource of NATS. The test creates the stream EVENTS.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_nats_dead_letter_queue" "payments" {
  topic     = "payments"
  max_bytes = 1048576
}

resource "redeliver_nats_parked_queue" "payments" { topic = "payments" }

resource "redeliver_nats_topic" "payments" {
  name              = "payments"
  dead_letter_queue = redeliver_nats_dead_letter_queue.payments.name
  parked_queue      = redeliver_nats_parked_queue.payments.name
  retry             = { delays = ["5s", "30s"], max_retries = 5, give_up_after = "1d", jitter = 0.1 }
  ack_wait          = "1m"
  duplicate_window  = "1m"
  max_ack_pending   = 500
  max_bytes         = 1048576
  max_message_size  = 65536
  max_messages      = 1000
}

resource "redeliver_nats_dead_letter_queue" "billing" { topic = "billing" }

resource "redeliver_nats_topic" "billing" {
  name              = "billing"
  existing_stream   = "EVENTS"
  subjects          = ["events.paid"]
  consumer          = "biller"
  deliver_policy    = "new"
  dead_letter_queue = redeliver_nats_dead_letter_queue.billing.name
  retry             = { delays = ["1s"] }
}

resource "redeliver_nats_topic" "mails" {
  name               = "mails"
  convention         = "shove"
  allow_message_loss = true
  retry              = { delays = ["1s"] }

  extra_consumer_settings = { max_bytes = "1048576" }
}

resource "redeliver_nats_topic" "paused" {
  name               = "paused"
  paused             = true
  allow_message_loss = true
  retry              = { delays = ["1s", "1s", "5s"] }
}

# The default delays.
resource "redeliver_nats_dead_letter_queue" "shortest" {
  topic = "shortest"
}

resource "redeliver_nats_topic" "shortest" {
  name              = "shortest"
  dead_letter_queue = redeliver_nats_dead_letter_queue.shortest.name
}

output "manifests" {
  value = {
    payments = redeliver_nats_topic.payments.manifest
    billing  = redeliver_nats_topic.billing.manifest
    paused   = redeliver_nats_topic.paused.manifest
    shortest = redeliver_nats_topic.shortest.manifest
    mails    = redeliver_nats_topic.mails.manifest
  }
}

output "policies" {
  value = {
    payments = provider::redeliver::policy_digest(redeliver_nats_topic.payments.manifest)
    paused   = provider::redeliver::policy_digest(redeliver_nats_topic.paused.manifest)
  }
}
