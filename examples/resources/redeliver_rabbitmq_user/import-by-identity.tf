import {
  to = redeliver_rabbitmq_user.service
  identity = {
    name = "payments-service"
  }
}
