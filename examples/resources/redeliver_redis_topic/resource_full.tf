resource "redeliver_redis_dead_letter_queue" "shipments" { topic = "shipments" }
resource "redeliver_redis_parked_queue" "shipments" { topic = "shipments" }

resource "redeliver_redis_topic" "shipments" {
  name              = "shipments"
  dead_letter_queue = redeliver_redis_dead_letter_queue.shipments.name
  parked_queue      = redeliver_redis_parked_queue.shipments.name

  lease      = "1m"
  keep_acked = "1h"

  retry = {
    max_retries   = 8
    delays        = ["5s", "1m", "15m"]
    give_up_after = "6h"
  }
}

output "consumer_acl" {
  value = redeliver_redis_topic.shipments.permissions["consumer"]
}
