# Written for version 6 of the provider hashicorp/aws.
variable "package" {
  description = "The zip file with the function's executable."
  type        = string
  default     = "function.zip"
}

resource "aws_sns_topic" "events" { name = local.events }

resource "aws_sns_topic_subscription" "subscriber" {
  for_each             = local.subscribers
  topic_arn            = aws_sns_topic.events.arn
  protocol             = "sqs"
  endpoint             = redeliver_sqs_topic.subscriber[each.key].arn
  raw_message_delivery = true
}

resource "aws_iam_role" "subscriber" {
  for_each = local.subscribers
  name     = "${each.key}-function"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "queue" {
  for_each = local.subscribers
  role     = aws_iam_role.subscriber[each.key].name
  policy   = local.policies[each.key]
}

resource "aws_iam_role_policy_attachment" "logs" {
  for_each   = local.subscribers
  role       = aws_iam_role.subscriber[each.key].name
  policy_arn = "arn:${local.where[1]}:iam::aws:policy/service-role/AWSLambdaBasicExecutionRole"
}

resource "aws_lambda_function" "subscriber" {
  for_each         = local.subscribers
  function_name    = each.key
  role             = aws_iam_role.subscriber[each.key].arn
  filename         = var.package
  source_code_hash = filebase64sha256(var.package)
  runtime          = "provided.al2023"
  architectures    = ["arm64"]
  handler          = "bootstrap"
  timeout          = 30

  environment {
    variables = { MANIFEST = redeliver_sqs_topic.subscriber[each.key].manifest }
  }
}

resource "aws_lambda_event_source_mapping" "subscriber" {
  for_each         = local.subscribers
  event_source_arn = redeliver_sqs_topic.subscriber[each.key].arn
  function_name    = aws_lambda_function.subscriber[each.key].arn

  # main.go declares this too. Without it, Lambda would delete failed records.
  function_response_types = ["ReportBatchItemFailures"]

  depends_on = [aws_iam_role_policy.queue]
}
