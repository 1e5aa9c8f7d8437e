# An operator has changed a setting, and the configuration ignores that.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "drifted" { default = false }

resource "redeliver_kafka_dead_letter_queue" "drifted" {
  topic     = "drifted"
  retention = var.drifted ? "40d" : "30d"

  allow_message_loss = true

  lifecycle { ignore_changes = [retention] }
}
