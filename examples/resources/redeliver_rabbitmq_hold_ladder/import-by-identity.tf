import {
  to = redeliver_rabbitmq_hold_ladder.orders
  identity = {
    vhost      = "/"
    topic      = "orders"
    convention = "rabbitkit" # defaults to redeliver, not to the provider's convention
  }
}
