# Needs RabbitMQ 4.1
resource "redeliver_rabbitmq_vhost" "payments" {
  name                = "payments"
  default_queue_type  = "quorum"
  deletion_protection = false # true makes every plan that would delete the vhost fail
}
