variable "name" {
  description = "The topic's name, without the suffix .fifo."
  type        = string
  nullable    = false
}

variable "fifo" {
  description = "Whether all queues are FIFO queues."
  type        = bool
  default     = false
  nullable    = false
}

variable "retry" {
  description = "The retry policy. Every receive counts as a retry."
  type = object({
    max_retries   = optional(number, 10)
    delays        = optional(list(string), ["5s", "30s", "2m"])
    give_up_after = optional(string)
    jitter        = optional(number)
  })
  default  = {}
  nullable = false
}

variable "paused" {
  description = "Pauses the consumers that follow the manifest. Nothing changes on the broker."
  type        = bool
  default     = null
}

variable "dead_letter_via" {
  description = "Set redrive if other code than redeliver's consumer reads the queue. The default is send, which raises maxReceiveCount."
  type        = string
  default     = null
}

variable "parked_queue" {
  description = "Whether unreadable messages get their own queue instead of the dead-letter queue. Needs permission to send."
  type        = bool
  default     = false
  nullable    = false
}

variable "visibility_timeout" {
  description = "How long a received message stays invisible unless its consumer extends it. Defaults to 30s."
  type        = string
  default     = null
}

variable "retention" {
  description = "How long the work queue keeps a message. Defaults to the dead-letter queue's retention, which is 14d by default."
  type        = string
  default     = null
}

variable "delay" {
  description = "The delivery delay of new messages in the work queue, at most 15m. Defaults to none."
  type        = string
  default     = null
}

variable "receive_wait" {
  description = "The work queue's long polling wait, at most 20s, for receives that set none."
  type        = string
  default     = null
}

variable "max_message_size" {
  description = "The work queue's size limit in bytes. Defaults to AWS's default."
  type        = number
  default     = null
}

variable "content_based_deduplication" {
  description = "Whether a FIFO work queue uses a hash of the body as the deduplication id. Defaults to false."
  type        = bool
  default     = null
}

variable "deduplication_scope" {
  description = "The deduplication scope of a FIFO work queue: queue (the default) or messageGroup."
  type        = string
  default     = null
}

variable "throughput_limit" {
  description = "The scope of a FIFO work queue's quota: perQueue (the default) or perMessageGroupId."
  type        = string
  default     = null
}

variable "dead_letter" {
  description = "Attributes of the redeliver_sqs_dead_letter_queue. Its tags are added to those of all queues."
  type = object({
    name                        = optional(string)
    retention                   = optional(string)
    visibility_timeout          = optional(string)
    delay                       = optional(string)
    receive_wait                = optional(string)
    max_message_size            = optional(number)
    content_based_deduplication = optional(bool)
    deduplication_scope         = optional(string)
    throughput_limit            = optional(string)
    policy                      = optional(string)
    allowed_sources             = optional(string)
    source_queues               = optional(set(string))
    acknowledge_warnings        = optional(set(string))
    kms_key                     = optional(string)
    kms_data_key_reuse          = optional(string)
    tags                        = optional(map(string))
  })
  default  = {}
  nullable = false
}

variable "kms_key" {
  description = "The KMS key of all queues. Defaults to keys that SQS manages."
  type        = string
  default     = null
}

variable "kms_data_key_reuse" {
  description = "How long all queues reuse a data key of kms_key. Defaults to 5m."
  type        = string
  default     = null
}

variable "policy" {
  description = "The work queue's access policy in JSON, for senders such as SNS."
  type        = string
  default     = null
}

variable "tags" {
  description = "The tags of all queues."
  type        = map(string)
  default     = null
}

variable "acknowledge_warnings" {
  description = "The ids of the warnings that plans no longer show."
  type        = set(string)
  default     = null
}

variable "adopt_existing" {
  description = "Whether queues that already exist are adopted with their messages. Defaults to false."
  type        = bool
  default     = null
}

variable "delete_non_empty" {
  description = "Whether queues are deleted even if they hold messages. Those messages are lost."
  type        = bool
  default     = false
  nullable    = false
}
