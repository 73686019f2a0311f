"""An asyncio consumer that commits after it has handled a batch. The twins differ in the client's version."""

import asyncio
import os
import signal
import sys

from aiokafka import AIOKafkaConsumer
from aiokafka.errors import KafkaError


async def main():
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        group_id="billing",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
    )
    async with consumer:
        while not stopping.is_set():
            batches = await consumer.getmany(timeout_ms=1000)
            for records in batches.values():
                for record in records:
                    print(f"handled {record.value.decode()}", flush=True)
            if batches:
                try:
                    await consumer.commit({each: records[-1].offset + 1 for each, records in batches.items()})
                except KafkaError as error:
                    print(f"Failed to commit: {error!r}", file=sys.stderr)


asyncio.run(main())
