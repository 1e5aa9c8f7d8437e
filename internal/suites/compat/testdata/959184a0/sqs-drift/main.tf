# An operator has changed a setting, and the configuration ignores that.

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

variable "drifted" { default = false }

resource "redeliver_sqs_dead_letter_queue" "drifted" {
  topic     = "959184a0-drifted"
  retention = var.drifted ? "12d" : "10d"

  lifecycle { ignore_changes = [retention] }
}
