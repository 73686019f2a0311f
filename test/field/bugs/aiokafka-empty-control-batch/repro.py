"""Reads a compacted topic after the log cleaner has emptied a transaction marker."""

import asyncio
import os
import sys
import uuid

from aiokafka import AIOKafkaClient, AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import KafkaError
from aiokafka.protocol.fetch import FetchRequest
from aiokafka.record.memory_records import MemoryRecords

KAFKA = {"bootstrap_servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")}
TOPIC = f"accounts-{uuid.uuid4()}"
PARTITION = TopicPartition(TOPIC, 0)
FAST_COMPACTION = {
    "cleanup.policy": "compact",
    "segment.ms": "1000",
    "delete.retention.ms": "1000",
    "min.cleanable.dirty.ratio": "0.01",
}


async def starts_with_empty_marker(client: AIOKafkaClient):
    """Whether the log's first batch is a control batch without a record."""
    request = FetchRequest(0, 1, 100_000, 0, [(TOPIC, [(0, 0, 100_000)])])
    response = await client.send(client.cluster.leader_for_partition(PARTITION), request)
    [(_, [(*_, data)])] = response.topics
    batch = MemoryRecords(data).next_batch()
    return batch.is_control_batch and not list(batch)


async def can_read(isolation_level):
    async with AIOKafkaConsumer(TOPIC, **KAFKA, auto_offset_reset="earliest", isolation_level=isolation_level) as consumer:
        for _ in range(3):
            try:
                print(f"  getone() returned {(await consumer.getone()).value}")
                return True
            except KafkaError as error:
                print(f"  getone() raised {error!r} at position {await consumer.position(PARTITION)}")
    return False


async def main():
    admin = AIOKafkaAdminClient(**KAFKA)
    await admin.start()
    await admin.create_topics([NewTopic(TOPIC, 1, 1, topic_configs=FAST_COMPACTION)])
    await admin.close()

    # A producer stops in a transaction. Its successor's start aborts that transaction.
    async with AIOKafkaProducer(**KAFKA, transactional_id=TOPIC) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait(TOPIC, b"aborted", key=b"account")
    async with AIOKafkaProducer(**KAFKA, transactional_id=TOPIC):
        pass

    async with AIOKafkaProducer(**KAFKA) as producer:
        await producer.send_and_wait(TOPIC, b"balance", key=b"account")
        print("Control: read_committed before compaction.")
        assert await can_read("read_committed"), "The control failed"
        while not await starts_with_empty_marker(producer.client):
            await asyncio.sleep(2)
            await producer.send_and_wait(TOPIC, b"balance", key=b"account")  # Rolls the segment.

    print("Control: read_uncommitted after compaction.")
    assert await can_read("read_uncommitted"), "The control failed"
    print("Test: read_committed after compaction.")
    if not await can_read("read_committed"):
        print("BUG: the consumer cannot get past an empty control batch")
        return 10
    print("OK: the consumer skipped the empty control batch")
    return 0


sys.exit(asyncio.run(asyncio.wait_for(main(), 240)))
