import {
  to       = redeliver_nats_dead_letter_queue.orders
  identity = { stream = "orders-dlq" }
}
