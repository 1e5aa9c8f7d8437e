# The stream is {orders}-dlq.
resource "redeliver_redis_dead_letter_queue" "orders" {
  topic = "orders"
}
