# VHOST/TOPIC, percent-encoded: the default vhost / is %2F.
terraform import redeliver_rabbitmq_parked_queue.orders '%2F/orders'

# Under the custom convention the id has the queue's name: '%2F/orders_skipped?convention=custom'
