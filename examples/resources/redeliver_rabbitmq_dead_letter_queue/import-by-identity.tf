import {
  to = redeliver_rabbitmq_dead_letter_queue.orders
  identity = {
    vhost      = "/"
    topic      = "orders"
    convention = "shove"     # defaults to redeliver, not to the provider's convention
    name       = "graveyard" # only if it differs from the convention's name
  }
}
