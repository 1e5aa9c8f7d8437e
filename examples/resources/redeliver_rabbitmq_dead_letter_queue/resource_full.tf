# A custom name and an extra argument.
resource "redeliver_rabbitmq_dead_letter_queue" "invoices" {
  topic           = "invoices"
  name            = "accounting.failed"
  extra_arguments = { "x-queue-leader-locator" = "balanced" }
}

# A dead-letter queue under another library's convention, with an ignored argument.
resource "redeliver_rabbitmq_dead_letter_queue" "refunds" {
  topic            = "refunds"
  convention       = "shove"
  consumer_group   = "eu" # the queue is called refunds-eu-dlq
  ignore_arguments = ["x-queue-mode"]
}
