# One topic on Redis Streams: a stream with its consumer group, and a stream for dead letters.
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {} # reads REDELIVER_REDIS_URL

variable "delays" {
  description = "How long a message waits before each retry; the last one repeats."
  type        = list(string)
  default     = ["5s", "30s", "2m"]
}

locals { topic = "orders" }

resource "redeliver_redis_dead_letter_queue" "orders" { topic = local.topic }

resource "redeliver_redis_topic" "orders" {
  name              = local.topic
  dead_letter_queue = redeliver_redis_dead_letter_queue.orders.name
  retry             = { max_retries = 3, delays = var.delays }
}

output "manifest" {
  description = "The topic's manifest, for consumers and publishers."
  value       = redeliver_redis_topic.orders.manifest
}

output "permissions" {
  description = "The least ACL rules of a consumer, a publisher and an operator."
  value       = redeliver_redis_topic.orders.permissions
}
