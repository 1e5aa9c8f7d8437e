# A topic that was renamed, and has kept its dead-letter queue.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  sqs = {
    region     = "us-east-1"
    account_id = "000000000000"
    endpoint   = "http://127.202.102.50:14566"
    access_key = "test"
    secret_key = "test"
  }
}

variable "name" { default = "after" }

resource "redeliver_sqs_dead_letter_queue" "renamed" {
  topic           = "959184a0-renamed"
  allowed_sources = "all"
}

resource "redeliver_sqs_topic" "renamed" {
  name              = "959184a0-renamed-${var.name}"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.renamed.name
}

output "manifests" {
  value = { renamed = redeliver_sqs_topic.renamed.manifest }
}
