# One topic on Amazon SQS: a work queue and its dead-letter queue.
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

# Region and credentials come from the AWS SDK's default chain: AWS_REGION, AWS_PROFILE and so on. For an emulator,
# set AWS_ENDPOINT_URL_SQS and AWS_ACCOUNT_ID.
provider "redeliver" {}

variable "delays" {
  description = "How long a message waits, invisible in its queue, before each retry; the last one repeats."
  type        = list(string)
  default     = ["5s", "30s", "2m"]
}

variable "prefix" {
  description = "The start of both queues' names."
  type        = string
  default     = ""
}

locals { topic = "${var.prefix}orders" }

resource "redeliver_sqs_dead_letter_queue" "orders" { topic = local.topic }

resource "redeliver_sqs_topic" "orders" {
  name               = local.topic
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.orders.name
  retry              = { max_retries = 3, delays = var.delays }
  handler_timeout    = "20s"
  visibility_timeout = "30s"
  tags               = { team = "shop" }

  acknowledge_warnings = ["few_receives"] # accept that every receive counts as a retry, even after Defer
}

output "manifest" {
  description = "The topic's manifest, for consumers and publishers."
  value       = redeliver_sqs_topic.orders.manifest
}

output "consumer_policy" {
  description = "The least-privilege IAM policy of the consumer's role."
  value       = provider::redeliver::build_iam_policy(redeliver_sqs_topic.orders.manifest, "consumer").document
}
