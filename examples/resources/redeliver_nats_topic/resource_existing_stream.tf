# A consumer of a stream that is managed elsewhere.
resource "redeliver_nats_dead_letter_queue" "billing" { topic = "billing" }

resource "redeliver_nats_topic" "billing" {
  name              = "billing"
  existing_stream   = "EVENTS"
  subjects          = ["events.order.*"]
  deliver_policy    = "new"
  dead_letter_queue = redeliver_nats_dead_letter_queue.billing.name
  retry             = { max_retries = 5, delays = ["10s", "1m"] }
}
