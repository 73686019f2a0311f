"""A consumer of an established group, with the default reset policy (latest). The twins differ in the client's version."""

import os
import signal
import sys
import threading

from kafka import ConsumerRebalanceListener, KafkaConsumer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError

CONFIG = {
    "bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","),
    "group_id": "billing",
    "enable_auto_commit": False,
}


def establish_group():
    """Commits offset 0 on the first deployment, so that the reset policy should never apply. Returns the partitions."""
    setup = KafkaConsumer(**CONFIG)
    partitions = [TopicPartition("orders", index) for index in setup.partitions_for_topic("orders")]
    offsets = {each: OffsetAndMetadata(0, "", -1) for each in partitions if setup.committed(each) is None}
    if offsets:
        setup.commit(offsets)
    setup.close()
    return set(partitions)


class AddedPartitionListener(ConsumerRebalanceListener):
    """Starts a partition that is added later at its beginning. The reset policy would skip its first records."""

    def on_partitions_assigned(self, assigned):
        for partition in assigned - established:
            if consumer.committed(partition) is None:
                consumer.seek_to_beginning(partition)

    def on_partitions_revoked(self, revoked):
        pass


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
established = establish_group()
consumer = KafkaConsumer(**CONFIG)
consumer.subscribe(["orders"], listener=AddedPartitionListener())

while not stopping.is_set():
    batches = consumer.poll(timeout_ms=1000)
    for records in batches.values():
        for record in records:
            if record.value:
                print(f"handled {record.value.decode()}", flush=True)
    if batches:
        try:
            consumer.commit()
        except KafkaError as error:
            print(f"Failed to commit: {error!r}", file=sys.stderr)
consumer.close()
