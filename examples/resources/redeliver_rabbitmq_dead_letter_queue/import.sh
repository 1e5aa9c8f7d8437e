# VHOST/TOPIC, percent-encoded: the default vhost / is %2F. Give a custom name as a parameter:
# '%2F/invoices?name=accounting.failed'
terraform import redeliver_rabbitmq_dead_letter_queue.orders '%2F/orders'

# Under the custom convention the id has the queue's name: '%2F/orders.failed?convention=custom'
