resource "redeliver_nats_dead_letter_queue" "orders" {
  topic     = "orders"
  max_bytes = 100 * 1024 * 1024
}
