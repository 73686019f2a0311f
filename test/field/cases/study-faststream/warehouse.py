"""A FastStream subscriber that inserts a row for each order."""
import asyncio
import logging
import os

import asyncpg
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(levelname)s %(name)s %(message)s")
broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), logger=logging.getLogger("warehouse"))
app = FastStream(broker)


@app.on_startup
async def connect():
    global database
    database = await asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=1)


@broker.subscriber("orders", group_id="warehouse", auto_offset_reset="earliest", ack_policy=AckPolicy.NACK_ON_ERROR)
async def store(order: dict):
    await database.execute("insert into orders (id) values ($1)", order["id"])


asyncio.run(app.run())
