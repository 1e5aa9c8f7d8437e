# Two queues that follow no convention and share a dead-letter queue.
resource "redeliver_sqs_dead_letter_queue" "errors" {
  convention = "custom"
  name       = "shop_errors"
  retention  = "14d"
}

resource "redeliver_sqs_topic" "shop" {
  for_each          = toset(["Billing", "Shipping"])
  convention        = "custom"
  name              = each.key
  dead_letter_queue = redeliver_sqs_dead_letter_queue.errors.name
  retry             = { max_retries = 9, delays = ["30s"] } # maxReceiveCount = 10
}
