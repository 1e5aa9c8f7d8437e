locals {
  delays = var.retry.strategy == "broker_delayed" ? var.retry.delays : coalesce(var.retry.delays, tolist(["5s", "30s", "2m"]))

  # Only republish and hybrid wait in hold queues, and no retry reaches a delay beyond max_retries.
  # Unlike &&, the conditional is known without max_retries if the strategy needs no ladder.
  has_ladder = contains(["republish", "hybrid"], var.retry.strategy) ? var.retry.max_retries > 0 : false

  # A warning's name is RULE, RULE:CAUSE or RULE:CAUSE:SETTING. Each resource accepts only its own rules.
  rule_of             = { for name in coalesce(var.acknowledge_warnings, []) : name => split(":", name)[0] }
  not_topic_rules     = ["messages_dropped", "delivery_limit", "hold_consumers", "hold_without_ttl"]
  failure_queue_rules = ["messages_dropped", "delivery_limit", "policy", "one_replica", "dead_letter_cycle"]
  ladder_rules        = ["hold_consumers", "hold_without_ttl", "policy", "one_replica", "dead_letter_route"]

  # The cause of one_replica is a queue, so the other queues do not need that name.
  other_queues = {
    dead_letter = { rules = local.failure_queue_rules, prefix = "${var.name}-dlq" }
    parked      = { rules = local.failure_queue_rules, prefix = "${var.name}-parked" }
    ladder      = { rules = local.ladder_rules, prefix = "${var.name}-hold-" }
  }
  names = {
    for key, queue in local.other_queues : key => [
      for name, rule in local.rule_of : name if(
        startswith(name, "unused_queue_name:") ||
        (startswith(name, "one_replica:") ? startswith(name, "one_replica:${queue.prefix}") : contains(queue.rules, rule))
      )
    ]
  }

  # An empty set in place of null would be a diff.
  warnings = { for key, names in local.names : key => length(names) > 0 ? toset(names) : null }
  topic_warnings = var.acknowledge_warnings == null ? null : toset([
    for name, rule in local.rule_of : name if !contains(local.not_topic_rules, rule)
  ])
}

resource "redeliver_rabbitmq_dead_letter_queue" "this" {
  vhost        = var.vhost
  topic        = var.name
  retention    = var.dead_letter.retention
  max_length   = var.dead_letter.max_length
  merge_policy = var.merge_policy

  on_argument_change          = var.on_argument_change
  acknowledge_warnings        = local.warnings.dead_letter
  timeouts                    = var.timeouts
  adopt_existing              = var.adopt_existing
  ignore_arguments            = var.ignore_arguments
  allow_default_exchange_loss = var.allow_default_exchange_loss
  delete_non_empty            = var.delete_non_empty
}

resource "redeliver_rabbitmq_parked_queue" "this" {
  count = var.parked_queue ? 1 : 0

  vhost        = var.vhost
  topic        = var.name
  retention    = var.parked.retention
  max_length   = var.parked.max_length
  merge_policy = var.merge_policy

  on_argument_change          = var.on_argument_change
  acknowledge_warnings        = local.warnings.parked
  timeouts                    = var.timeouts
  adopt_existing              = var.adopt_existing
  ignore_arguments            = var.ignore_arguments
  allow_default_exchange_loss = var.allow_default_exchange_loss
  delete_non_empty            = var.delete_non_empty
}

resource "redeliver_rabbitmq_hold_ladder" "this" {
  count = local.has_ladder ? 1 : 0

  vhost        = var.vhost
  topic        = var.name
  delays       = slice(local.delays, 0, min(length(local.delays), var.retry.max_retries))
  merge_policy = var.merge_policy

  acknowledge_warnings        = local.warnings.ladder
  timeouts                    = var.timeouts == null ? null : { update = var.timeouts.update }
  adopt_existing              = var.adopt_existing
  ignore_arguments            = var.ignore_arguments
  allow_default_exchange_loss = var.allow_default_exchange_loss
  delete_non_empty            = var.delete_non_empty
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
  paused            = var.paused
  parked_queue      = one(redeliver_rabbitmq_parked_queue.this[*].name)
  park              = var.parked_queue ? "publish" : null
  delivery_limit    = var.delivery_limit
  max_length        = var.max_length
  max_length_bytes  = var.max_length_bytes
  message_ttl       = var.message_ttl
  extra_arguments   = var.extra_arguments
  settings_via      = var.settings_via
  merge_policy      = var.merge_policy

  on_argument_change          = var.on_argument_change
  acknowledge_warnings        = local.topic_warnings
  timeouts                    = var.timeouts
  adopt_existing              = var.adopt_existing
  ignore_arguments            = var.ignore_arguments
  allow_default_exchange_loss = var.allow_default_exchange_loss
  delete_non_empty            = var.delete_non_empty
}
