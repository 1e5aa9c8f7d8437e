# The stream's key. Add ?topic=..., existing_stream=... or convention=shove if they apply.
terraform import redeliver_redis_dead_letter_queue.orders '{orders}-dlq'
