# A custom name. An existing queue is adopted if it matches the configuration.
resource "redeliver_rabbitmq_parked_queue" "invoices" {
  topic          = "invoices"
  name           = "accounting.unreadable"
  adopt_existing = true
}
