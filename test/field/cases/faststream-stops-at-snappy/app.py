"""Appends an invoice for each order to a file. The twins differ only in whether aiokafka's codecs are installed."""
import asyncio
import logging
import os

from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker
from pydantic import BaseModel, StrictInt

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), log_level=logging.DEBUG)
invoices = open("invoices.log", "a", buffering=1)


class Order(BaseModel):
    id: StrictInt


@broker.subscriber("orders", group_id="billing", auto_offset_reset="earliest", ack_policy=AckPolicy.ACK)
async def bill(order: Order):
    invoices.write(order.model_dump_json() + "\n")


asyncio.run(FastStream(broker).run())
