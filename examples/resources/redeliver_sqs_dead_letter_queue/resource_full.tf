# A custom name, a KMS key and tags.
resource "redeliver_sqs_dead_letter_queue" "invoices" {
  topic              = "invoices"
  name               = "accounting-failed"
  kms_key            = "alias/aws/sqs"
  kms_data_key_reuse = "1h"
  tags               = { team = "accounting" }
}

# For a source queue that Terraform does not manage. Only that queue may redrive to it.
resource "redeliver_sqs_dead_letter_queue" "refunds" {
  topic        = "refunds"
  source_queue = "refunds-legacy"
}
