# The test changes this queue's exchange by hand, and kills its repair: see recreation_test.go.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  vhost = "compat-959184a0-recreation"
  topic = "orders"
}
