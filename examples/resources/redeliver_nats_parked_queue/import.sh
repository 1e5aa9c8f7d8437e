# The stream's name. Add ?topic=... if the name does not follow the convention.
terraform import redeliver_nats_parked_queue.orders orders-parked
