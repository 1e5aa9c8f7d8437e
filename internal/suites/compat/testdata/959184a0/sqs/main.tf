# Every resource of Amazon SQS, and the custom convention. All releases share an emulator, so names have a prefix.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  sqs = {
    region     = "us-east-1"
    account_id = "000000000000"
    endpoint   = "http://127.202.102.50:14566"
    access_key = "test"
    secret_key = "test"
  }
}

resource "redeliver_sqs_dead_letter_queue" "payments" { topic = "959184a0-payments" }

resource "redeliver_sqs_parked_queue" "payments" { topic = "959184a0-payments" }

resource "redeliver_sqs_topic" "payments" {
  name              = "959184a0-payments"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.payments.name
  parked_queue      = redeliver_sqs_parked_queue.payments.name
  dead_letter_via   = "send"
  retry             = { delays = ["5s", "30s"] }
  tags              = { team = "shop" }
}

resource "redeliver_sqs_dead_letter_queue" "errors" {
  convention = "custom"
  name       = "959184a0-billing_errors"
  retention  = "14d"
}

resource "redeliver_sqs_topic" "billing" {
  convention         = "custom"
  name               = "959184a0-billing"
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.errors.name
  visibility_timeout = "45s"
  retry              = { delays = ["5s"] }
}

resource "redeliver_sqs_topic" "paused" {
  name               = "959184a0-paused"
  paused             = true
  allow_message_loss = true
  retry              = { delays = ["1s", "1s", "5s"] }
}

# The default delays.
resource "redeliver_sqs_dead_letter_queue" "shortest" {
  topic = "959184a0-shortest"
}

resource "redeliver_sqs_topic" "shortest" {
  name              = "959184a0-shortest"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.shortest.name
}

output "manifests" {
  value = {
    payments = redeliver_sqs_topic.payments.manifest
    billing  = redeliver_sqs_topic.billing.manifest
    paused   = redeliver_sqs_topic.paused.manifest
    shortest = redeliver_sqs_topic.shortest.manifest
  }
}

output "policies" {
  value = {
    payments = provider::redeliver::policy_digest(redeliver_sqs_topic.payments.manifest)
    paused   = provider::redeliver::policy_digest(redeliver_sqs_topic.paused.manifest)
  }
}

output "queue_name" { value = redeliver_sqs_topic.payments.queue_name }
