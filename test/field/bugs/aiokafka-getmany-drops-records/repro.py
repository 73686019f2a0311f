"""Reads two partitions with getmany() and a deserializer that fails once."""

import asyncio
import itertools
import os
import sys
import uuid

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic

KAFKA = {"bootstrap_servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")}
TOPIC = f"orders-{uuid.uuid4()}"
PARTITIONS = [TopicPartition(TOPIC, 0), TopicPartition(TOPIC, 1)]
VALUES = range(6)


async def consume(failing_call):
    """Reads and commits up to the end of both partitions, and returns the values that never arrived."""
    calls = itertools.count(1)

    def deserialize(value):
        if next(calls) == failing_call:
            raise ConnectionError("schema registry unavailable")
        return int(value)

    received = []
    async with AIOKafkaConsumer(
        **KAFKA,
        group_id=str(uuid.uuid4()),
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        value_deserializer=deserialize,
    ) as consumer:
        consumer.assign(PARTITIONS)
        while any(consumer.highwater(partition) is None for partition in PARTITIONS):
            await asyncio.sleep(0.1)  # Until both partitions have been prefetched.
        while (offsets := [await consumer.committed(partition) for partition in PARTITIONS]) != [3, 3]:
            try:
                batches = await consumer.getmany(timeout_ms=1000)
            except ConnectionError as error:
                print(f"  getmany() raised {error!r}")
                continue
            received += [record.value for batch in batches.values() for record in batch]
            await consumer.commit()
    print(f"  Received: {sorted(received)}. Committed offsets: {offsets}")
    return [value for value in VALUES if value not in received]


async def main():
    admin = AIOKafkaAdminClient(**KAFKA)
    await admin.start()
    await admin.create_topics([NewTopic(TOPIC, 2, 1)])
    await admin.close()
    async with AIOKafkaProducer(**KAFKA, enable_idempotence=True) as producer:
        for value in VALUES:
            await producer.send_and_wait(TOPIC, b"%d" % value, partition=value // 3)

    print("Control: the deserializer fails once, in the partition that getmany() reads first.")
    assert not await consume(failing_call=2), "The control failed"
    print("Test: it fails once, in the partition that getmany() reads second.")
    if lost := await consume(failing_call=5):
        print(f"BUG: records {lost} were committed, but getmany() never returned them")
        return 10
    print("OK: every record was returned")
    return 0


sys.exit(asyncio.run(asyncio.wait_for(main(), 180)))
