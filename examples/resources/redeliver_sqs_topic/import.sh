# The queue's name, URL or ARN, with ?convention=...&consumer_group=... if the convention is not redeliver.
terraform import redeliver_sqs_topic.orders orders
