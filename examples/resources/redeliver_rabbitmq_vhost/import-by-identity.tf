import {
  to = redeliver_rabbitmq_vhost.payments
  identity = {
    name = "payments"
  }
}
