import {
  to = redeliver_nats_topic.orders
  identity = {
    stream   = "orders"
    consumer = "orders-consumer"
  }
}
