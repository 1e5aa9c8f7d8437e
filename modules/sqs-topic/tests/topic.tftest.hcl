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

run "each_queue_gets_its_settings" {
  command = plan

  variables {
    fifo                        = true
    dead_letter_via             = "redrive"
    delay                       = "10s"
    receive_wait                = "20s"
    max_message_size            = 2048
    content_based_deduplication = true
    deduplication_scope         = "messageGroup"
    throughput_limit            = "perMessageGroupId"
    kms_key                     = "alias/orders"
    kms_data_key_reuse          = "1h"
    tags                        = { team = "shop" }
    acknowledge_warnings        = ["fifo_redrive"]

    dead_letter = {
      name               = "failed.fifo"
      retention          = "7d"
      visibility_timeout = "1m"
      kms_key            = "alias/failed"
      tags               = { alarm = "yes" }
    }
  }

  assert {
    condition = alltrue([
      for name, value in {
        DelaySeconds                  = "10"
        ReceiveMessageWaitTimeSeconds = "20"
        MaximumMessageSize            = "2048"
        ContentBasedDeduplication     = "true"
        DeduplicationScope            = "messageGroup"
        FifoThroughputLimit           = "perMessageGroupId"
        KmsDataKeyReusePeriodSeconds  = "3600"
      } : redeliver_sqs_topic.this.attributes[name] == value
    ])
    error_message = "The work queue must have its settings."
  }

  assert {
    condition = alltrue([
      for name, value in {
        DelaySeconds                 = "0"
        MessageRetentionPeriod       = "604800"
        VisibilityTimeout            = "60"
        KmsMasterKeyId               = "alias/failed"
        KmsDataKeyReusePeriodSeconds = "3600"
      } : redeliver_sqs_dead_letter_queue.this.attributes[name] == value
    ])
    error_message = "The dead-letter queue must have its own settings."
  }

  assert {
    condition     = endswith(output.dead_letter_arn, ":failed.fifo") && strcontains(output.manifest, "alias/failed")
    error_message = "The outputs must have the dead-letter queue's name and key."
  }

  assert {
    condition     = redeliver_sqs_dead_letter_queue.this.tags == tomap({ team = "shop", alarm = "yes" })
    error_message = "The dead-letter queue must have both sets of tags."
  }
}

run "defaults_send_to_a_dead_letter_queue" {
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
    condition     = redeliver_sqs_topic.this.retention == "14d" && strcontains(output.iam_policies.consumer, "sqs:SendMessage")
    error_message = "The topic must keep its backlog for 14 days, and its consumer must send dead letters."
  }
}
