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
    delay_min     = optional(string)
    delay_max     = optional(string)
    give_up_after = optional(string)
    jitter        = optional(number)
  })
  default  = {}
  nullable = false

  validation {
    condition     = contains(["in_place", "republish", "broker_delayed"], var.retry.strategy)
    error_message = "retry.strategy must be in_place, republish or broker_delayed. For hybrid, use the provider's resources."
  }
}

variable "dead_letter_via" {
  description = "reject, or publish to record the error in each dead letter. publish needs write permission."
  type        = string
  default     = null
}

variable "parked_queue" {
  description = "Whether unreadable messages get their own queue instead of the dead-letter queue. Needs write permission."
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
  description = "How the work queue gets new arguments: replace (only without a backlog), or migrate (with its backlog)."
  type        = string
  default     = null
}

variable "acknowledge_warnings" {
  description = "The ids of the topic's warnings that plans no longer show."
  type        = set(string)
  default     = null
}

variable "delete_non_empty" {
  description = "Whether queues are deleted or replaced even if they hold messages. Those messages are lost."
  type        = bool
  default     = false
  nullable    = false
}
