"""A librdkafka consumer with its default balancers. It posts each record to a URL, and leaves its group on SIGTERM."""

import signal
import sys
import threading
import urllib.request

from confluent_kafka import Consumer

brokers, topic, group, url = sys.argv[1:]
stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())
consumer = Consumer({"bootstrap.servers": brokers, "group.id": group, "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
while not stopped.is_set():
    record = consumer.poll(0.1)
    if record is None:
        continue
    if record.error():
        sys.exit(str(record.error()))
    urllib.request.urlopen(url, record.value()).close()
consumer.close()
