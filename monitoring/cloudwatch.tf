# CloudWatch alarms for a topic on Amazon SQS. docs/guides/alerts.md explains them.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "work_queue" {
  description = "The work queue's name."
  type        = string
}

variable "dead_letter_queue" {
  description = "The dead-letter queue's name."
  type        = string
}

variable "max_age_seconds" {
  description = "The age at which a message counts as stuck. It must exceed the sum of the topic's retry delays."
  type        = number
}

variable "alarm_actions" {
  description = "The ARNs to notify, such as an SNS topic."
  type        = list(string)
}

# NumberOfMessagesSent does not count the messages that a redrive policy moves, so this alarm uses the depth.
resource "aws_cloudwatch_metric_alarm" "dead_letters" {
  alarm_name          = "${var.dead_letter_queue}-not-empty"
  alarm_description   = "Run: redeliver dlq summary --sqs ${var.dead_letter_queue}"
  namespace           = "AWS/SQS"
  metric_name         = "ApproximateNumberOfMessagesVisible"
  dimensions          = { QueueName = var.dead_letter_queue }
  statistic           = "Maximum"
  period              = 300
  evaluation_periods  = 1
  comparison_operator = "GreaterThanThreshold"
  threshold           = 0
  treat_missing_data  = "notBreaching" # an idle queue reports nothing
  alarm_actions       = var.alarm_actions
}

resource "aws_cloudwatch_metric_alarm" "stalled" {
  alarm_name          = "${var.work_queue}-stalled"
  alarm_description   = "Run: redeliver status --sqs ${var.work_queue}"
  namespace           = "AWS/SQS"
  metric_name         = "ApproximateAgeOfOldestMessage"
  dimensions          = { QueueName = var.work_queue }
  statistic           = "Maximum"
  period              = 300
  evaluation_periods  = 2
  comparison_operator = "GreaterThanThreshold"
  threshold           = var.max_age_seconds
  treat_missing_data  = "notBreaching"
  alarm_actions       = var.alarm_actions
}
