# VHOST/TOPIC, percent-encoded: the default vhost / is %2F. Tiers are found by name. If the convention numbers
# its hold queues (rabbitkit) and one is missing, list all delays. The next apply creates the missing queue:
# '%2F/orders?convention=rabbitkit&delays=1s,5s,30s'
terraform import redeliver_rabbitmq_hold_ladder.orders '%2F/orders'

# Under the custom convention the id has the queue's name: '%2F/orders.wait?convention=custom'
