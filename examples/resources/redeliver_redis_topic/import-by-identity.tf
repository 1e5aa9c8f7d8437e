import {
  to       = redeliver_redis_topic.orders
  identity = { stream = "orders" }
}
