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

run "fifo_and_the_key_apply_to_every_queue" {
  command = plan

  variables {
    fifo         = true
    parked_queue = true
    kms_key      = "alias/orders"

    adopt_existing = true
  }

  assert {
    condition     = output.dead_letter_queue == "orders-dlq.fifo" && output.parked_queue == "orders-parked.fifo"
    error_message = "A FIFO topic needs FIFO dead-letter and parked queues."
  }

  assert {
    condition     = redeliver_sqs_topic.this.dead_letter_via == "send"
    error_message = "A FIFO topic must send its dead letters."
  }

  assert {
    condition = alltrue([
      for queue in [redeliver_sqs_topic.this, redeliver_sqs_dead_letter_queue.this, redeliver_sqs_parked_queue.this[0]] :
      queue.attributes.KmsMasterKeyId == "alias/orders" && queue.adopt_existing && !queue.delete_non_empty
    ])
    error_message = "Every queue must use the key and keep its messages."
  }
}

run "defaults_redrive_to_a_dead_letter_queue" {
  variables {
    delete_non_empty = true # the cleanup need not wait for proof that the queues are empty
  }

  assert {
    condition     = jsondecode(redeliver_sqs_topic.this.attributes.RedrivePolicy).deadLetterTargetArn == redeliver_sqs_dead_letter_queue.this.arn
    error_message = "The work queue must redrive to the dead-letter queue."
  }

  assert {
    condition     = redeliver_sqs_dead_letter_queue.this.attributes.MessageRetentionPeriod == "1209600" && output.parked_queue == null
    error_message = "The defaults must keep dead letters for 14 days and create no parked queue."
  }

  assert {
    condition     = !strcontains(output.iam_policies.consumer, "sqs:SendMessage") && strcontains(output.iam_policies.publisher, "sqs:SendMessage")
    error_message = "Only the publisher may send."
  }
}
