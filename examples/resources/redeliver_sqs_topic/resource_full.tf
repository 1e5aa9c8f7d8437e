# A complete topic. Consumers send failed messages to the dead-letter queue with the reason, and unreadable messages to
# the parked queue. Messages older than a day are not retried.
locals { topic = "orders" }

resource "redeliver_sqs_dead_letter_queue" "orders" { topic = local.topic }

resource "redeliver_sqs_parked_queue" "orders" { topic = local.topic }

resource "redeliver_sqs_topic" "orders" {
  name               = local.topic
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.orders.name
  parked_queue       = redeliver_sqs_parked_queue.orders.name
  retry              = { max_retries = 10, delays = ["5s", "30s", "2m"], give_up_after = "1d" }
  handler_timeout    = "1m"
  visibility_timeout = "90s"
  tags               = { team = "shop" }

  # Lets one EventBridge rule send to the queue. Without the condition any rule of any account could.
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "events"
      Effect    = "Allow"
      Principal = { Service = "events.amazonaws.com" }
      Action    = "sqs:SendMessage"
      Resource  = "*"
      Condition = { ArnEquals = { "aws:SourceArn" = "arn:aws:events:eu-west-1:123456789012:rule/orders" } }
    }]
  })
}

output "orders_manifest" {
  value = redeliver_sqs_topic.orders.manifest
}
