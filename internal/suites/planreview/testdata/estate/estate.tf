# Every type of resource. Each value of var.step has other edits.

variable "step" { default = "" }
variable "name" { type = string }
variable "vhost" { type = string }

variable "customer" {
  default   = "Hush.hush"
  sensitive = true
}

locals {
  edit = var.step == "edit"
}

resource "terraform_data" "later" {
  count = var.step == "unknown" ? 1 : 0
  input = "45s"
}

module "orders" {
  source   = "./topic"
  for_each = { eu = var.vhost, us = redeliver_rabbitmq_vhost.this.name }
  name     = "orders"
  vhost    = each.value
  delays   = ["5s", each.key == "us" ? "30s" : var.step == "delay" ? "1m" : try(terraform_data.later[0].output, "30s")]
}

module "secret" {
  source = "./topic"
  name   = var.customer
  vhost  = var.vhost
  delays = sensitive([local.edit ? "4712s" : "4711s"])
}

resource "redeliver_rabbitmq_vhost" "this" { name = var.name }

resource "redeliver_rabbitmq_user" "this" { name = var.name }

resource "redeliver_rabbitmq_permissions" "this" {
  user   = redeliver_rabbitmq_user.this.name
  grants = [{ manifest = module.secret.manifest, roles = local.edit ? ["operator"] : ["consumer"] }]
}

resource "redeliver_rabbitmq_exchange" "this" {
  name = "events"
  type = local.edit ? "fanout" : "topic"
}

resource "redeliver_rabbitmq_policy" "this" {
  name       = "logs"
  pattern    = "^logs"
  definition = { message-ttl = local.edit ? 60000 : 30000 }
}

resource "redeliver_rabbitmq_dead_letter_queue" "shared" {
  topic           = "mails"
  extra_arguments = local.edit ? { x-token = sensitive("hushed") } : {}
}

resource "redeliver_rabbitmq_parked_queue" "mails" { topic = "mails" }

resource "redeliver_rabbitmq_topic" "sharing" {
  for_each          = toset(["mails", "texts"])
  name              = each.key
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.shared.name
  delivery_limit    = local.edit && each.key == "mails" ? 70 : 60
}

resource "redeliver_rabbitmq_binding" "mails" {
  source      = "amq.direct"
  destination = redeliver_rabbitmq_topic.sharing["mails"].name
  routing_key = "mail"
}

resource "redeliver_sqs_dead_letter_queue" "this" { topic = "orders" }

resource "redeliver_sqs_parked_queue" "this" { topic = "orders" }

resource "redeliver_sqs_topic" "this" {
  name               = "orders"
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.this.name
  visibility_timeout = local.edit ? "2m" : try(terraform_data.later[0].output, "1m")
  retry              = { max_retries = local.edit ? 30 : 10 }

  lifecycle {
    ignore_changes = [delay]

    precondition {
      condition     = var.step != "error"
      error_message = "This step fails."
    }
  }
}

resource "redeliver_nats_dead_letter_queue" "this" { topic = "orders" }

resource "redeliver_nats_parked_queue" "this" { topic = "orders" }

resource "redeliver_nats_topic" "this" {
  name              = "orders"
  dead_letter_queue = redeliver_nats_dead_letter_queue.this.name
  max_messages      = local.edit ? 5000 : null
}

resource "redeliver_redis_dead_letter_queue" "this" { topic = "orders" }

resource "redeliver_redis_parked_queue" "this" { topic = "orders" }

resource "redeliver_redis_topic" "this" {
  name              = "orders"
  dead_letter_queue = redeliver_redis_dead_letter_queue.this.name
  lease             = local.edit ? "2m" : "1m"
}

resource "redeliver_kafka_dead_letter_queue" "this" { topic = var.name }

resource "redeliver_kafka_parked_queue" "this" { topic = var.name }

resource "redeliver_kafka_hold_ladder" "this" {
  topic  = var.name
  delays = ["5s"]
}

resource "redeliver_kafka_topic" "this" {
  name              = var.name
  dead_letter_queue = redeliver_kafka_dead_letter_queue.this.name
  hold_queues       = redeliver_kafka_hold_ladder.this.queues
  retry             = { strategy = "republish" }
  partitions        = local.edit ? 2 : 1
}
