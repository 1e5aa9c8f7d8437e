resource "redeliver_nats_parked_queue" "orders" {
  topic     = "orders"
  max_bytes = 100 * 1024 * 1024
}
