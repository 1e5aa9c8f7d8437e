# Every resource of Kafka. The test creates the Kafka topic events.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_kafka_dead_letter_queue" "payments" { topic = "payments" }

resource "redeliver_kafka_parked_queue" "payments" { topic = "payments" }

resource "redeliver_kafka_topic" "payments" {
  name              = "payments"
  dead_letter_queue = redeliver_kafka_dead_letter_queue.payments.name
  parked_queue      = redeliver_kafka_parked_queue.payments.name
  retry             = { delays = ["5s", "30s"], max_retries = 5, give_up_after = "1d", jitter = 0.1 }
  retention         = "14d"
  extra_configs     = { "compression.type" = "zstd" }

  replay_retention     = "30d"
  replay_extra_configs = { "flush.ms" = "60000" }
  allow_message_loss   = true
}

resource "redeliver_kafka_dead_letter_queue" "billing" {
  topic          = "events"
  consumer_group = "billing"
}

resource "redeliver_kafka_topic" "billing" {
  name              = "events"
  existing          = true
  consumer_group    = "billing"
  start_at          = "end"
  sequenced         = true
  dead_letter_queue = redeliver_kafka_dead_letter_queue.billing.name
  retry             = { delays = ["1s"] }
}

# The topics whose records and commits are in stored/.
locals {
  conventions = { orders = "redeliver", mails = "shove", returns = "redeliver", invoices = "spring" }
  republished = toset(["returns", "invoices"])
}

resource "redeliver_kafka_dead_letter_queue" "stored" {
  for_each   = local.conventions
  topic      = each.key
  convention = each.value
  partitions = 1
}

resource "redeliver_kafka_hold_ladder" "stored" {
  for_each   = local.republished
  topic      = each.key
  convention = local.conventions[each.key]
  delays     = ["1s"]
  partitions = 1
}

resource "redeliver_kafka_topic" "stored" {
  for_each          = local.conventions
  name              = each.key
  convention        = each.value
  partitions        = 1
  dead_letter_queue = redeliver_kafka_dead_letter_queue.stored[each.key].name
  hold_queues       = contains(local.republished, each.key) ? redeliver_kafka_hold_ladder.stored[each.key].queues : null
  retry             = { delays = ["1s"], strategy = contains(local.republished, each.key) ? "republish" : "in_place" }
}

resource "redeliver_kafka_topic" "paused" {
  name               = "paused"
  paused             = true
  allow_message_loss = true
  retry              = { delays = ["1s", "1s", "5s"] }
}

# The default delays.
resource "redeliver_kafka_dead_letter_queue" "shortest" {
  topic = "shortest"
}

resource "redeliver_kafka_topic" "shortest" {
  name              = "shortest"
  dead_letter_queue = redeliver_kafka_dead_letter_queue.shortest.name
}

output "manifests" {
  value = merge({ for name, topic in redeliver_kafka_topic.stored : name => topic.manifest }, {
    payments = redeliver_kafka_topic.payments.manifest
    billing  = redeliver_kafka_topic.billing.manifest
    paused   = redeliver_kafka_topic.paused.manifest
    shortest = redeliver_kafka_topic.shortest.manifest
  })
}

output "policies" {
  value = {
    payments = provider::redeliver::policy_digest(redeliver_kafka_topic.payments.manifest)
    paused   = provider::redeliver::policy_digest(redeliver_kafka_topic.paused.manifest)
  }
}

output "iam_policy" {
  value = provider::redeliver::build_iam_policy(
    redeliver_kafka_topic.payments.manifest,
    "consumer",
    "arn:aws:kafka:us-east-1:000000000000:cluster/shop/0a1b2c3d-0000-0000-0000-000000000000-1",
  ).document
}

output "names" {
  value = provider::redeliver::build_names("orders", "spring", { broker = "kafka", delays = ["1s", "5s"] }).hold_queues
}
