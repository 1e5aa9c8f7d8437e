variable "name" {
  description = "The topic's name, which is also the name of its work queue."
  type        = string
  nullable    = false
}

variable "vhost" {
  description = "The virtual host. Defaults to the provider's."
  type        = string
  default     = null
}

variable "bindings" {
  description = "The exchanges and routing keys that the topic receives from. The exchanges must exist."
  type        = set(object({ exchange = string, routing_key = optional(string, "") }))
  default     = null
}

variable "retry" {
  description = "The retry policy. broker_delayed takes delay_min and delay_max instead of delays."
  type = object({
    strategy      = optional(string, "in_place")
    max_retries   = optional(number, 10)
    delays        = optional(list(string))
    hold_from     = optional(string)
    delay_min     = optional(string)
    delay_max     = optional(string)
    give_up_after = optional(string)
    jitter        = optional(number)
  })
  default  = {}
  nullable = false

  validation {
    condition     = contains(["in_place", "republish", "hybrid", "broker_delayed"], var.retry.strategy)
    error_message = "retry.strategy must be in_place, republish, hybrid or broker_delayed."
  }
}

variable "paused" {
  description = "Pauses the consumers that follow the manifest. Nothing changes on the broker."
  type        = bool
  default     = null
}

variable "dead_letter_via" {
  description = "publish records the error in each dead letter, and reject does not. Defaults to publish, or to reject with adopt_existing."
  type        = string
  default     = null
}

variable "parked_queue" {
  description = "Whether unreadable messages get their own queue instead of the dead-letter queue. A consumer without write permission dead-letters them."
  type        = bool
  default     = false
  nullable    = false
}

variable "sequenced" {
  description = "Whether messages with the same key stay in order. Needs the strategy in_place."
  type        = bool
  default     = null
}

variable "on_argument_change" {
  description = "By default a queue keeps its backlog if its arguments or its name change. The value replace refuses a backlog."
  type        = string
  default     = null
}

variable "acknowledge_warnings" {
  description = "The ids of the warnings that plans no longer show."
  type        = set(string)
  default     = null
}

variable "delete_non_empty" {
  description = "Whether queues are deleted or replaced even if they hold messages. Those messages are lost."
  type        = bool
  default     = false
  nullable    = false
}

variable "max_length" {
  description = "How many messages may wait in the work queue. A full queue rejects new messages."
  type        = number
  default     = null
}

variable "max_length_bytes" {
  description = "The same limit for the total size of the messages' bodies."
  type        = number
  default     = null
}

variable "message_ttl" {
  description = "How long a message may wait in the work queue before it is dead-lettered, such as 1h."
  type        = string
  default     = null
}

variable "dead_letter" {
  description = "How long the dead-letter queue keeps a message, such as 14d, and how many it takes."
  type        = object({ retention = optional(string), max_length = optional(number) })
  default     = {}
  nullable    = false
}

variable "parked" {
  description = "The same limits for the parked queue."
  type        = object({ retention = optional(string), max_length = optional(number) })
  default     = {}
  nullable    = false
}

variable "extra_arguments" {
  description = "Further arguments of the work queue, such as x-consumer-timeout."
  type        = any
  default     = null
}

variable "delivery_limit" {
  description = "The work queue's delivery limit. Defaults to one that fits retry.max_retries."
  type        = number
  default     = null
}

variable "settings_via" {
  description = "Where the work queue's settings are stored: arguments, or policy to change them without a migration."
  type        = string
  default     = null
}

variable "merge_policy" {
  description = "Whether each queue's own policy copies another policy that matches it. A policy for limits alone does by default."
  type        = bool
  default     = null
}

variable "adopt_existing" {
  description = "Whether queues that already exist are taken over."
  type        = bool
  default     = null
}

variable "ignore_arguments" {
  description = "The arguments whose live values are accepted."
  type        = set(string)
  default     = null
}

variable "allow_default_exchange_loss" {
  description = "Whether a change may lose messages that are published by a queue's name."
  type        = bool
  default     = null
}

variable "timeouts" {
  description = "The time limits for changing and deleting a queue."
  type        = object({ update = optional(string), delete = optional(string) })
  default     = null
}
