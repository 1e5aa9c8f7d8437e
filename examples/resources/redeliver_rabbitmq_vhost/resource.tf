resource "redeliver_rabbitmq_vhost" "payments" {
  name        = "payments"
  description = "Payments and refunds"
}

# The reference orders the two: the vhost is created first and destroyed last.
resource "redeliver_rabbitmq_exchange" "events" {
  vhost = redeliver_rabbitmq_vhost.payments.name
  name  = "events"
  type  = "topic"
}
