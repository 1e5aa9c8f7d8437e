# terraform query -generate-config-out=found.tf
list "redeliver_rabbitmq_parked_queue" "all" {
  provider         = redeliver
  include_resource = true
}

# Queues in another vhost that follow the acemq convention.
list "redeliver_rabbitmq_parked_queue" "acemq" {
  provider = redeliver

  config {
    vhost      = "shop"
    convention = "acemq"
  }
}
