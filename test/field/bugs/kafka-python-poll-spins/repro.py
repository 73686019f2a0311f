"""Calls poll() again after a deserializer has failed once."""

import os
import signal
import sys
import time
import traceback
import uuid

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.serializer import Deserializer

KAFKA = {"bootstrap_servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")}
TOPIC = f"orders-{uuid.uuid4()}"
VALUES = [0, 1, 2, 3]
WATCHDOG_SECONDS = 15


class FailsOnce(Deserializer):
    def __init__(self, failing_value):
        self.failing_value = failing_value

    def deserialize(self, topic, headers, data):
        if int(data) == self.failing_value:
            self.failing_value = None
            raise ConnectionError("schema registry unavailable")
        return int(data)


class Watchdog(BaseException):
    """Interrupts poll(). It is no Exception, so the client does not catch it."""


def interrupt(*_):
    raise Watchdog


def consume(failing_value):
    """Returns True when all records have arrived, or False if a poll() is stuck in the fetcher."""
    consumer = KafkaConsumer(TOPIC, **KAFKA, auto_offset_reset="earliest", value_deserializer=FailsOnce(failing_value))
    received = []
    for _ in range(120):
        cpu_before = time.thread_time()
        signal.alarm(WATCHDOG_SECONDS)
        try:
            for batch in consumer.poll(timeout_ms=500).values():
                values = [record.value for record in batch]
                print(f"  poll() returned {values}")
                received += values
        except ConnectionError as error:
            print(f"  poll() raised {error!r}")
        except Watchdog:
            assert "fetched_records" in traceback.format_exc(), "poll() was blocked outside the fetcher"
            print(f"  poll() is in fetched_records(), and has used {time.thread_time() - cpu_before:.0f} s of CPU")
            return False
        finally:
            signal.alarm(0)
        if received == VALUES:
            consumer.close()
            return True
    raise TimeoutError(f"received only {received}")


signal.signal(signal.SIGALRM, interrupt)
with KafkaAdminClient(**KAFKA) as admin:
    admin.create_topics({TOPIC: {"num_partitions": 1, "replication_factor": 1}})
with KafkaProducer(**KAFKA) as producer:
    for value in VALUES:
        producer.send(TOPIC, b"%d" % value).get(60)

print("Control: the deserializer never fails.")
assert consume(failing_value=None), "The control failed"
print("Test: it fails once, at record 2.")
if not consume(failing_value=2):
    print(f"BUG: poll(timeout_ms=500) has not returned after {WATCHDOG_SECONDS} s")
    sys.exit(10)
print("OK: every record was returned")
