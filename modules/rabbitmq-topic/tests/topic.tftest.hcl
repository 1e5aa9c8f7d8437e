variables {
  name = "orders"
}

run "a_pause_reaches_the_manifest" {
  command = plan

  variables {
    paused = true
  }

  assert {
    condition     = jsondecode(output.manifest).paused
    error_message = "The manifest must have the pause."
  }
}

run "republish_has_one_hold_queue_for_each_reachable_delay" {
  command = plan

  variables {
    retry        = { strategy = "republish", max_retries = 2 }
    parked_queue = true
  }

  assert {
    condition     = jsondecode(output.manifest).hold_queues[*].name == ["orders-hold-5s", "orders-hold-30s"]
    error_message = "Two retries need two hold queues."
  }

  assert {
    condition     = output.parked_queue == "orders-parked" && jsondecode(output.manifest).park == "publish"
    error_message = "The consumer must publish to the parked queue."
  }
}

run "advised_settings_reach_every_queue" {
  command = plan

  variables {
    retry                = { strategy = "hybrid", hold_from = "30s" }
    parked_queue         = true
    extra_arguments      = { "x-max-length" = 1000 }
    settings_via         = "policy"
    merge_policy         = true
    on_argument_change   = "migrate"
    acknowledge_warnings = ["policy", "delivery_limit", "unused_hold_queues"]
    timeouts             = { update = "2h" }
  }

  assert {
    condition     = length(jsondecode(output.manifest).hold_queues) == 3 && redeliver_rabbitmq_topic.this.settings_via == "policy"
    error_message = "The topic needs hold queues and a policy."
  }

  assert {
    condition = alltrue([
      for q in [redeliver_rabbitmq_dead_letter_queue.this, redeliver_rabbitmq_parked_queue.this[0]] :
      q.on_argument_change == "migrate" && q.acknowledge_warnings == toset(["policy", "delivery_limit"])
    ])
    error_message = "The dead-letter and parked queues must get the settings that their errors advise."
  }
}

run "limits_reach_their_queues" {
  command = plan

  variables {
    parked_queue = true
    max_length   = 1000
    message_ttl  = "1h"
    dead_letter  = { retention = "14d" }
    parked       = { max_length = 50 }
    merge_policy = true
  }

  assert {
    condition     = jsondecode(output.manifest).work_queue.arguments["x-message-ttl"] == 3600000
    error_message = "Consumers must see the TTL."
  }

  assert {
    condition     = redeliver_rabbitmq_dead_letter_queue.this.retention == "14d" && redeliver_rabbitmq_parked_queue.this[0].max_length == 50
    error_message = "The dead-letter and parked queues must get their limits."
  }

  assert {
    condition     = redeliver_rabbitmq_dead_letter_queue.this.merge_policy && redeliver_rabbitmq_parked_queue.this[0].merge_policy
    error_message = "Every queue must get merge_policy."
  }
}

run "defaults_retry_in_place_and_dead_letter" {
  variables {
    bindings = [{ exchange = "amq.fanout" }]
  }

  assert {
    condition     = length(redeliver_rabbitmq_hold_ladder.this) == 0 && output.parked_queue == null
    error_message = "The defaults must create no queue that stays unused."
  }

  assert {
    condition     = jsondecode(output.manifest).dead_letter.name == "orders-dlq"
    error_message = "The topic must have a dead-letter queue."
  }

  assert {
    condition     = redeliver_rabbitmq_topic.this.retry.delays == tolist(["5s", "30s", "2m"])
    error_message = "Retries must back off."
  }

  assert {
    condition     = jsondecode(output.manifest).final == "publish" && jsondecode(output.manifest).park == "reject"
    error_message = "Dead letters must record their error."
  }
}
