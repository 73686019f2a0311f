"""Commits a transaction of two records and an offset, of which the broker has rejected one record."""

import asyncio
import os
import sys
import uuid

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import KafkaError

KAFKA = {"bootstrap_servers": os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")}


async def transfer(credit_bytes):
    """Returns the keys that a read_committed consumer receives, and the input's committed offset."""
    name = f"transfer-{uuid.uuid4()}"
    source, debits, credits = (TopicPartition(name, partition) for partition in range(3))
    admin = AIOKafkaAdminClient(**KAFKA)
    await admin.start()
    await admin.create_topics([NewTopic(name, 3, 1, topic_configs={"max.message.bytes": "10000"})])
    await admin.close()

    async with AIOKafkaProducer(**KAFKA, transactional_id=name) as producer:
        try:
            # The same calls as in the documentation's "Transactional Consume-Process-Produce".
            async with producer.transaction():
                await producer.send(name, b"x", key=b"debit", partition=debits.partition)
                credit = await producer.send(name, b"x" * credit_bytes, key=b"credit", partition=credits.partition)
                await producer.send_offsets_to_transaction({source: 1}, name)
            print(f"  The transaction committed. Error of the credit's future: {credit.exception()!r}")
        except KafkaError as error:
            print(f"  The transaction raised {error!r}")

    # A successor ends any open transaction, and marks where the consumer can stop.
    async with AIOKafkaProducer(**KAFKA, transactional_id=name) as producer, producer.transaction():
        for output in (debits, credits):
            await producer.send_and_wait(name, b"x", key=b"end", partition=output.partition)

    keys = []
    async with AIOKafkaConsumer(
        **KAFKA, group_id=name, enable_auto_commit=False, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:
        consumer.assign([debits, credits])
        for output in (debits, credits):
            while (key := (await consumer.getone(output)).key) != b"end":
                keys.append(key.decode())
        offset = await consumer.committed(source)
    print(f"  Committed records: {keys}. Committed input offset: {offset}")
    return keys, offset


async def main():
    print("Control: the broker accepts both records.")
    assert await transfer(100) == (["debit", "credit"], 1), "The control failed"
    print("Test: the credit exceeds the topic's max.message.bytes.")
    if await transfer(20_000) != ([], None):
        print("BUG: the transaction was committed without one of its records")
        return 10
    print("OK: nothing of the transaction was committed")
    return 0


sys.exit(asyncio.run(asyncio.wait_for(main(), 180)))
