resource "redeliver_sqs_dead_letter_queue" "this" {
  topic            = var.name
  fifo             = var.fifo
  kms_key          = var.kms_key
  tags             = var.tags
  adopt_existing   = var.adopt_existing
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_sqs_parked_queue" "this" {
  count = var.parked_queue ? 1 : 0

  topic            = var.name
  fifo             = var.fifo
  kms_key          = var.kms_key
  tags             = var.tags
  adopt_existing   = var.adopt_existing
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_sqs_topic" "this" {
  name               = var.name
  fifo               = var.fifo
  retry              = var.retry
  visibility_timeout = var.visibility_timeout
  retention          = var.retention
  kms_key            = var.kms_key
  policy             = var.policy
  paused             = var.paused
  tags               = var.tags

  # With redrive, a FIFO topic may handle a failed message again after its successors.
  dead_letter_via     = coalesce(var.dead_letter_via, var.fifo ? "send" : "redrive")
  dead_letter_queue   = redeliver_sqs_dead_letter_queue.this.name
  dead_letter_kms_key = var.kms_key
  parked_queue        = one(redeliver_sqs_parked_queue.this[*].name)
  parked_kms_key      = var.parked_queue ? var.kms_key : null
  park                = var.parked_queue ? "publish" : null

  acknowledge_warnings = var.acknowledge_warnings
  adopt_existing       = var.adopt_existing
  delete_non_empty     = var.delete_non_empty
}
