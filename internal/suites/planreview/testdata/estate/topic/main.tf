terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

variable "name" { type = string }
variable "vhost" { type = string }
variable "delays" { type = list(string) }

resource "redeliver_rabbitmq_dead_letter_queue" "this" {
  vhost = var.vhost
  topic = var.name
}

resource "redeliver_rabbitmq_hold_ladder" "this" {
  vhost  = var.vhost
  topic  = var.name
  delays = var.delays
}

resource "redeliver_rabbitmq_topic" "this" {
  vhost             = var.vhost
  name              = var.name
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.this.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.this.queues
  retry             = { strategy = "republish" }
  bindings          = [{ exchange = "amq.topic", routing_key = "order.*" }]
}

output "manifest" { value = redeliver_rabbitmq_topic.this.manifest }
