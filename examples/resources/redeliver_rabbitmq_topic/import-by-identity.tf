import {
  to = redeliver_rabbitmq_topic.orders
  identity = {
    vhost          = "/"
    name           = "orders"
    convention     = "shove" # defaults to redeliver, not to the provider's convention
    consumer_group = "eu"
  }
}
