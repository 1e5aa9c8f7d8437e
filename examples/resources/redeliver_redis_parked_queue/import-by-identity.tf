import {
  to       = redeliver_redis_parked_queue.orders
  identity = { stream = "{orders}-parked" }
}
