# VHOST/NAME, percent-encoded: the default vhost / is %2F.
terraform import redeliver_rabbitmq_policy.jobs '%2F/jobs'
