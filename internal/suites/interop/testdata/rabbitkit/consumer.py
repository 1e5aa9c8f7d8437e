"""A RabbitKit consumer. Usage: consumer.py auto_declare|passive_only classic|quorum off|sharded"""

import json
import os
import sys

from rabbitkit import ConnectionConfig, QueueType, RabbitConfig, RabbitQueue, RetryConfig, TopologyMode
from rabbitkit.sync import SyncBroker


def handle(body: bytes) -> None:
    print("attempt", json.loads(body)["id"], flush=True)
    answer: str = input()
    if answer != "ok":
        raise TimeoutError(answer)  # RabbitKit retries only the errors that it knows as transient.


def main(mode: str, queue_type: str, jitter: str) -> None:
    broker = SyncBroker(
        RabbitConfig(
            connection=ConnectionConfig.from_url(os.environ["INTEROP_URL"]),
            topology_mode=TopologyMode(mode),
            retry=RetryConfig(max_retries=3, delays=(1, 2, 2), jitter_mode=jitter),
        )
    )
    broker.subscriber(RabbitQueue(name=os.environ["INTEROP_TOPIC"], queue_type=QueueType(queue_type)))(handle)
    broker.start()
    print("ready", flush=True)
    broker.run()


if __name__ == "__main__":
    main(*sys.argv[1:])
