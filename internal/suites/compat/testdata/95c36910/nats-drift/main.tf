# An operator has changed a setting, and the configuration ignores that.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "drifted" { default = false }

resource "redeliver_nats_dead_letter_queue" "drifted" {
  topic     = "drifted"
  max_bytes = var.drifted ? 2000000 : 1000000

  lifecycle { ignore_changes = [max_bytes] }
}
