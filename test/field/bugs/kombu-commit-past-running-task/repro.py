"""A worker receives two messages and exits without acknowledging the first. Does the next worker get it?"""
import os
import sys
import uuid

from confluent_kafka.admin import AdminClient, NewTopic
from kombu import Connection

BROKER = os.environ["BOOTSTRAP_SERVERS"]


def run(ack_fast):
    """Returns the messages that the second worker receives."""
    name = f"tasks-{uuid.uuid4()}"
    admin = AdminClient({"bootstrap.servers": BROKER})
    admin.create_topics([NewTopic(name, 1)])[name].result()

    with Connection(f"confluentkafka://{BROKER}") as connection, connection.SimpleQueue(name) as queue:
        queue.put("slow")
        queue.put("fast")
        slow, fast = queue.get(timeout=60), queue.get(timeout=60)
        assert (slow.payload, fast.payload) == ("slow", "fast")
        if ack_fast:
            fast.ack()

    with Connection(f"confluentkafka://{BROKER}") as connection, connection.SimpleQueue(name) as queue:
        queue.put("end")
        received = list(iter(lambda: queue.get(timeout=60).payload, "end"))
    print(f"Worker 1 acknowledged {['fast'] if ack_fast else []} of ['slow', 'fast']. Worker 2 received {received}.")
    return received


assert "slow" in run(ack_fast=False), "The control failed"
if "slow" not in run(ack_fast=True):
    print("BUG: 'slow' was never acknowledged, and was not delivered again")
    sys.exit(10)
print("OK: 'slow' was delivered again")
