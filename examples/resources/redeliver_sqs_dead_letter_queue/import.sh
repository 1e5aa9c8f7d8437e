# The queue's name, URL or ARN. If the name is not derived from the topic, add the topic: 'accounting-failed?topic=invoices'
terraform import redeliver_sqs_dead_letter_queue.orders orders-dlq
