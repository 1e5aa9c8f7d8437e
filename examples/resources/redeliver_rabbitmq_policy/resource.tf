resource "redeliver_rabbitmq_exchange" "dlx" {
  name = "dlx"
  type = "fanout"
}

resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
  bindings   = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "" }]
}

# Gives every queue whose name starts with "jobs." a dead-letter route, without recreating it.
resource "redeliver_rabbitmq_policy" "jobs" {
  name       = "jobs"
  pattern    = "^jobs\\."
  apply_to   = "queues"
  priority   = 10
  definition = { "dead-letter-exchange" = redeliver_rabbitmq_exchange.dlx.name }

  # The route must reach a queue before the policy is written.
  depends_on = [redeliver_rabbitmq_dead_letter_queue.failed]
}

resource "redeliver_rabbitmq_topic" "mail" {
  convention        = "custom"
  name              = "jobs.mail"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  retry             = { delays = ["5s", "30s"] }

  # The topic's plan then sees the route.
  depends_on = [redeliver_rabbitmq_policy.jobs]
}
