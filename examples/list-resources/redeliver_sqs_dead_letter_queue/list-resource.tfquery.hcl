# terraform query -generate-config-out=found.tf
list "redeliver_sqs_dead_letter_queue" "all" {
  provider         = redeliver
  include_resource = true
}

# One service's queues, under the shove convention.
list "redeliver_sqs_dead_letter_queue" "shop" {
  provider = redeliver

  config {
    name_prefix = "shop-"
    convention  = "shove"
  }
}
