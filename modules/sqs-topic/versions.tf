terraform {
  required_version = ">= 1.8"

  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}
