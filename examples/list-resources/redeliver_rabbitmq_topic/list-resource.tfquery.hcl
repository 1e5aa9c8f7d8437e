# terraform query -generate-config-out=found.tf
list "redeliver_rabbitmq_topic" "all" {
  provider         = redeliver
  include_resource = true
}

# Queues in another vhost that follow the shove convention.
list "redeliver_rabbitmq_topic" "shove" {
  provider = redeliver

  config {
    vhost      = "shop"
    convention = "shove"
  }
}
