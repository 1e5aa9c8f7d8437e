import {
  to = redeliver_sqs_dead_letter_queue.invoices
  identity = {
    arn   = "arn:aws:sqs:eu-west-1:123456789012:accounting-failed"
    topic = "invoices" # only if the queue's name differs from the convention's
  }
}
