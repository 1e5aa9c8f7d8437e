# SNS fan-out to AWS Lambda: each subscriber has its own queue, retries and dead letters. This file has the queues, and
# aws.tf has the SNS topic and the functions. Build the function first:
#
#   GOOS=linux GOARCH=arm64 CGO_ENABLED=0 go build -tags lambda.norpc -o bootstrap . && zip function.zip bootstrap
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {}

locals {
  subscribers = toset(["billing", "shipping"])
  events      = "order-events"

  # The SNS topic is in the region and the account of the queues.
  where      = split(":", redeliver_sqs_dead_letter_queue.subscriber["billing"].arn)
  events_arn = "arn:${local.where[1]}:sns:${local.where[3]}:${local.where[4]}:${local.events}"
}

resource "redeliver_sqs_dead_letter_queue" "subscriber" {
  for_each = local.subscribers
  topic    = each.key
}

resource "redeliver_sqs_topic" "subscriber" {
  for_each           = local.subscribers
  name               = each.key
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.subscriber[each.key].name
  retry              = { max_retries = 10, delays = ["5s", "30s", "2m"] }
  visibility_timeout = "3m" # six times the function's timeout

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "events"
      Effect    = "Allow"
      Principal = { Service = "sns.amazonaws.com" }
      Action    = "sqs:SendMessage"
      Resource  = "*"
      Condition = { ArnEquals = { "aws:SourceArn" = local.events_arn } }
    }]
  })
}

locals {
  policies = {
    for name, topic in redeliver_sqs_topic.subscriber :
    name => provider::redeliver::build_iam_policy(topic.manifest, "lambda").document
  }
}

output "policies" {
  description = "The least-privilege IAM policy of each function."
  value       = local.policies
}
