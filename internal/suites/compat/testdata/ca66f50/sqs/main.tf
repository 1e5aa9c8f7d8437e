# Every resource of Amazon SQS.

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

# The least.
resource "redeliver_sqs_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_sqs_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s", "30s", "2m"] }
}

# Everything that belongs to a topic.
resource "redeliver_sqs_dead_letter_queue" "returns" {
  topic = "returns"
  tags  = { team = "shop" }
}

resource "redeliver_sqs_parked_queue" "returns" { topic = "returns" }

resource "redeliver_sqs_topic" "returns" {
  name               = "returns"
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.returns.name
  parked_queue       = redeliver_sqs_parked_queue.returns.name
  dead_letter_via    = "send"
  retry              = { max_retries = 10, delays = ["5s", "30s", "2m"], give_up_after = "1d" }
  handler_timeout    = "1m"
  visibility_timeout = "90s"
  retention          = "7d"
  tags               = { team = "shop" }
}

# In order.
resource "redeliver_sqs_dead_letter_queue" "ledger" {
  topic = "ledger"
  fifo  = true
}

resource "redeliver_sqs_topic" "ledger" {
  name                        = "ledger"
  fifo                        = true
  dead_letter_queue           = redeliver_sqs_dead_letter_queue.ledger.name
  retry                       = { max_retries = 5, delays = ["1s", "10s"] }
  content_based_deduplication = true
}

# Another convention.
resource "redeliver_sqs_dead_letter_queue" "mails" {
  topic          = "mails"
  convention     = "shove"
  consumer_group = "eu"
}

resource "redeliver_sqs_topic" "mails" {
  name              = "mails"
  convention        = "shove"
  consumer_group    = "eu"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.mails.name
  retry             = { delays = ["1s"] }
}

output "manifests" {
  value = {
    orders  = redeliver_sqs_topic.orders.manifest
    returns = redeliver_sqs_topic.returns.manifest
    ledger  = redeliver_sqs_topic.ledger.manifest
    mails   = redeliver_sqs_topic.mails.manifest
  }
}
