"""Usage: share-worker.py BOOTSTRAP GROUP STYLE FILE

A share consumer of the topic with the name of its group, which appends each value to FILE. Its store fails for the
first value: for good with the styles `release` and `implicit`, and three times with any other.
"""

import sys
import time
from collections import Counter

from confluent_kafka import AcknowledgeType, ShareConsumer

bootstrap, group, style, path = sys.argv[1:]
failures = Counter()


def store(value):
    if style == "slow":
        time.sleep(1.2)
    elif (not failures or value in failures) and (style in ("release", "implicit") or failures[value] < 3):
        failures[value] += 1
        return False
    with open(path, "ab") as file:
        file.write(value + b"\n")
    return True


mode = "implicit" if style == "implicit" else "explicit"
config = {"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": mode}
with ShareConsumer({**config, "reconnect.backoff.max.ms": 500}) as consumer:
    consumer.subscribe([group])
    while True:
        for message in consumer.poll(0.1):
            is_stored = store(message.value())
            while style == "retry" and not is_stored:
                is_stored = store(message.value())
            if mode == "explicit":
                consumer.acknowledge(message, AcknowledgeType.ACCEPT if is_stored else AcknowledgeType.RELEASE)
