# An operator has changed a setting, and the configuration ignores that.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "drifted" { default = false }

resource "redeliver_rabbitmq_dead_letter_queue" "drifted" {
  vhost        = "compat-959184a0-drift"
  topic        = "drifted"
  settings_via = "policy"
  extra_arguments = {
    "x-max-length" = var.drifted ? 2000 : 1000
    "x-overflow"   = "reject-publish"
  }

  lifecycle { ignore_changes = [extra_arguments] }
}
