"""The consumer that the README shows. Install it with: pip install -r requirements.txt"""
import asyncio
import os

from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","))


@broker.subscriber("orders", group_id="billing", auto_offset_reset="earliest")
async def bill(order: dict):
    await asyncio.sleep(0.2)  # A call to the payment provider
    print("billed", order["id"], flush=True)


asyncio.run(FastStream(broker).run())
