resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

data "redeliver_rabbitmq_queue" "dead_letters" {
  name = redeliver_rabbitmq_dead_letter_queue.orders.name
}

# Every plan warns while there are dead letters.
check "no_dead_letters" {
  assert {
    condition     = try(data.redeliver_rabbitmq_queue.dead_letters.messages.total, 0) == 0
    error_message = "Messages of orders were dead-lettered: inspect ${data.redeliver_rabbitmq_queue.dead_letters.name}."
  }
}
