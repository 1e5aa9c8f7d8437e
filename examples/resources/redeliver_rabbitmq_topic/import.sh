# VHOST/TOPIC, percent-encoded: the default vhost / is %2F. Give any convention other than redeliver as a
# parameter, even if it is the provider's default:
# '%2F/orders?convention=shove&consumer_group=eu'
terraform import redeliver_rabbitmq_topic.orders '%2F/orders'

# Under the custom convention the id has the queue's name: '%2F/orders?convention=custom'
