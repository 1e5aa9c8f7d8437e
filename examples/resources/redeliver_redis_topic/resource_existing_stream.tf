# A consumer group of a stream that is managed elsewhere.
resource "redeliver_redis_dead_letter_queue" "billing" {
  topic           = "billing"
  existing_stream = "events"
}

resource "redeliver_redis_topic" "billing" {
  name              = "billing"
  existing_stream   = "events"
  body_field        = "data"
  start_at          = "end"
  dead_letter_queue = redeliver_redis_dead_letter_queue.billing.name
  retry             = { max_retries = 5, delays = ["10s", "1m"] }
}
