# The name, percent-encoded: the default vhost / is %2F.
terraform import redeliver_rabbitmq_vhost.payments payments
