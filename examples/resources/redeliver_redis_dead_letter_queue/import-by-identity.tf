import {
  to       = redeliver_redis_dead_letter_queue.orders
  identity = { stream = "{orders}-dlq" }
}
