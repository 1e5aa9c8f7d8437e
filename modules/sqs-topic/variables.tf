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
  description = "redrive, or send to record the error in each dead letter. FIFO topics default to send, which keeps their order."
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
  description = "How long the work queue keeps a message. Defaults to 4d. The other queues keep it for 14d."
  type        = string
  default     = null
}

variable "kms_key" {
  description = "The KMS key of all queues. Defaults to keys that SQS manages."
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
  description = "The ids of the topic's warnings that plans no longer show."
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
