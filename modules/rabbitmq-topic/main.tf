locals {
  delays = var.retry.strategy == "broker_delayed" ? var.retry.delays : coalesce(var.retry.delays, tolist(["5s", "30s", "2m"]))

  # Only republish waits in hold queues, and no retry reaches a delay beyond max_retries.
  has_ladder = var.retry.strategy == "republish" && var.retry.max_retries > 0
}

resource "redeliver_rabbitmq_dead_letter_queue" "this" {
  vhost            = var.vhost
  topic            = var.name
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_rabbitmq_parked_queue" "this" {
  count = var.parked_queue ? 1 : 0

  vhost            = var.vhost
  topic            = var.name
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_rabbitmq_hold_ladder" "this" {
  count = local.has_ladder ? 1 : 0

  vhost            = var.vhost
  topic            = var.name
  delays           = slice(local.delays, 0, min(length(local.delays), var.retry.max_retries))
  delete_non_empty = var.delete_non_empty
}

resource "redeliver_rabbitmq_topic" "this" {
  vhost             = var.vhost
  name              = var.name
  bindings          = var.bindings
  sequenced         = var.sequenced
  retry             = merge(var.retry, { delays = local.has_ladder ? null : local.delays })
  hold_queues       = one(redeliver_rabbitmq_hold_ladder.this[*].queues)
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.this.name
  dead_letter_via   = var.dead_letter_via
  parked_queue      = one(redeliver_rabbitmq_parked_queue.this[*].name)
  park              = var.parked_queue ? "publish" : null

  on_argument_change   = var.on_argument_change
  acknowledge_warnings = var.acknowledge_warnings
  delete_non_empty     = var.delete_non_empty
}
