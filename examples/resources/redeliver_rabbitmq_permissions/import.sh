# VHOST/USER, percent-encoded: the default vhost / is %2F. The next plan compares the patterns with the grants.
terraform import redeliver_rabbitmq_permissions.service '%2F/payments-service'
