import {
  to       = redeliver_nats_parked_queue.orders
  identity = { stream = "orders-parked" }
}
