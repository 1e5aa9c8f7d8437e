# STREAM, or STREAM?group=G&topic=T&convention=C&body_field=F. The topic owns and trims the stream only if the key is
# its name and the group is the convention's; any other becomes existing_stream. existing=true or false decides instead.
terraform import redeliver_redis_topic.orders orders
