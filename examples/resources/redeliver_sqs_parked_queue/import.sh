# The queue's name, URL or ARN. If the name is not derived from the topic, add the topic: 'unreadable?topic=orders'
terraform import redeliver_sqs_parked_queue.orders orders-parked
