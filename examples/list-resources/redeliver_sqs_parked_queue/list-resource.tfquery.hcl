# terraform query -generate-config-out=found.tf
list "redeliver_sqs_parked_queue" "all" {
  provider         = redeliver
  include_resource = true
}

# One service's queues, by name prefix.
list "redeliver_sqs_parked_queue" "shop" {
  provider = redeliver

  config {
    name_prefix = "shop-"
  }
}
