# Topics with a parked queue that omit park, so that the release's consumers parked nothing.

terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

locals {
  vhost  = "compat-959184a0-parked"
  topics = { orders = null, invoices = ["unused_parked_queue"] }
}

resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = local.topics
  vhost    = local.vhost
  topic    = each.key
}

resource "redeliver_rabbitmq_parked_queue" "all" {
  for_each = local.topics
  vhost    = local.vhost
  topic    = each.key
}

resource "redeliver_rabbitmq_topic" "all" {
  for_each             = local.topics
  vhost                = local.vhost
  name                 = each.key
  dead_letter_queue    = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  parked_queue         = redeliver_rabbitmq_parked_queue.all[each.key].name
  acknowledge_warnings = each.value
}

output "manifests" {
  value = { for name, topic in redeliver_rabbitmq_topic.all : name => topic.manifest }
}
