# The stream is {orders}-parked.
resource "redeliver_redis_parked_queue" "orders" {
  topic = "orders"
}
