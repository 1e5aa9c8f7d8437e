resource "redeliver_sqs_dead_letter_queue" "orders" { topic = "orders" }

data "redeliver_sqs_queue" "dead_letters" {
  name = redeliver_sqs_dead_letter_queue.orders.name
}

# Every plan warns while there are dead letters.
check "no_dead_letters" {
  assert {
    condition     = data.redeliver_sqs_queue.dead_letters.messages.total == 0
    error_message = "${data.redeliver_sqs_queue.dead_letters.name} holds dead letters."
  }
}
