resource "redeliver_nats_dead_letter_queue" "shipments" { topic = "shipments" }
resource "redeliver_nats_parked_queue" "shipments" { topic = "shipments" }

resource "redeliver_nats_topic" "shipments" {
  name              = "shipments"
  subjects          = ["shipments.>"]
  dead_letter_queue = redeliver_nats_dead_letter_queue.shipments.name
  parked_queue      = redeliver_nats_parked_queue.shipments.name

  max_bytes        = 100 * 1024 * 1024
  duplicate_window = "10m"
  ack_wait         = "1m"
  max_ack_pending  = 50000

  retry = {
    max_retries   = 8
    delays        = ["5s", "1m", "15m"]
    give_up_after = "6h"
  }
}

output "consumer_permissions" {
  value = redeliver_nats_topic.shipments.permissions["consumer"]
}
