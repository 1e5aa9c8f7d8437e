locals {
  # A warning's name starts with its rule. The dead-letter and parked queues accept only the rules of access policies.
  access_names = toset([
    for name in coalesce(var.acknowledge_warnings, []) : name
    if contains(["policy-denies", "managed-key-blocks-service", "policy-removes-sender"], split(":", name)[0])
  ])

  # An empty set in place of null would be a diff.
  access_warnings = length(local.access_names) > 0 ? local.access_names : null
}

resource "redeliver_sqs_dead_letter_queue" "this" {
  topic   = var.name
  fifo    = var.fifo
  kms_key = var.dead_letter.kms_key == null ? var.kms_key : var.dead_letter.kms_key
  tags    = var.dead_letter.tags == null ? var.tags : merge(var.tags, var.dead_letter.tags)
  kms_data_key_reuse = (
    var.dead_letter.kms_data_key_reuse == null ? var.kms_data_key_reuse : var.dead_letter.kms_data_key_reuse
  )

  name                        = var.dead_letter.name
  retention                   = var.dead_letter.retention
  visibility_timeout          = var.dead_letter.visibility_timeout
  delay                       = var.dead_letter.delay
  receive_wait                = var.dead_letter.receive_wait
  max_message_size            = var.dead_letter.max_message_size
  content_based_deduplication = var.dead_letter.content_based_deduplication
  deduplication_scope         = var.dead_letter.deduplication_scope
  throughput_limit            = var.dead_letter.throughput_limit
  policy                      = var.dead_letter.policy
  allowed_sources             = var.dead_letter.allowed_sources
  source_queues               = var.dead_letter.source_queues

  acknowledge_warnings = (
    var.dead_letter.acknowledge_warnings == null ? local.access_warnings : var.dead_letter.acknowledge_warnings
  )

  adopt_existing   = var.adopt_existing
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_sqs_parked_queue" "this" {
  count = var.parked_queue ? 1 : 0

  topic              = var.name
  fifo               = var.fifo
  kms_key            = var.kms_key
  kms_data_key_reuse = var.kms_data_key_reuse
  tags               = var.tags
  adopt_existing     = var.adopt_existing
  delete_non_empty   = var.delete_non_empty

  acknowledge_warnings = local.access_warnings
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

  delay                       = var.delay
  receive_wait                = var.receive_wait
  max_message_size            = var.max_message_size
  content_based_deduplication = var.content_based_deduplication
  deduplication_scope         = var.deduplication_scope
  throughput_limit            = var.throughput_limit
  kms_data_key_reuse          = var.kms_data_key_reuse

  dead_letter_via     = var.dead_letter_via
  dead_letter_queue   = redeliver_sqs_dead_letter_queue.this.name
  dead_letter_kms_key = redeliver_sqs_dead_letter_queue.this.kms_key
  parked_queue        = one(redeliver_sqs_parked_queue.this[*].name)
  parked_kms_key      = var.parked_queue ? var.kms_key : null
  park                = var.parked_queue ? "publish" : null

  acknowledge_warnings = var.acknowledge_warnings
  adopt_existing       = var.adopt_existing
  delete_non_empty     = var.delete_non_empty
}
