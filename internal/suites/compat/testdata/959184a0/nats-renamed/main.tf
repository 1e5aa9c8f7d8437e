# A topic that was renamed, and has kept its dead-letter queue.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "name" { default = "after" }

resource "redeliver_nats_dead_letter_queue" "renamed" { topic = "renamed" }

resource "redeliver_nats_topic" "renamed" {
  name              = "renamed-${var.name}"
  dead_letter_queue = redeliver_nats_dead_letter_queue.renamed.name
}

output "manifests" {
  value = { renamed = redeliver_nats_topic.renamed.manifest }
}
