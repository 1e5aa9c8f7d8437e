import {
  to = redeliver_rabbitmq_permissions.service
  identity = {
    vhost = "/"
    user  = "payments-service"
  }
}
