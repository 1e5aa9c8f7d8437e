# The stream's name. Add ?topic=... if the name does not follow the convention.
terraform import redeliver_nats_dead_letter_queue.orders orders-dlq
