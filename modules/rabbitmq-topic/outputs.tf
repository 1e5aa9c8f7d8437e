output "manifest" {
  description = "The topic's manifest, for consumers, publishers and redeliver_rabbitmq_permissions."
  value       = redeliver_rabbitmq_topic.this.manifest
}

output "queue" {
  description = "The work queue's name."
  value       = redeliver_rabbitmq_topic.this.name
}

output "dead_letter_queue" {
  description = "The dead-letter queue's name."
  value       = redeliver_rabbitmq_dead_letter_queue.this.name
}

output "parked_queue" {
  description = "The parked queue's name, or null."
  value       = one(redeliver_rabbitmq_parked_queue.this[*].name)
}
