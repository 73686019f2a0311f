"""Usage: sink.py BROKERS CONFIG_FILE

Inserts a row for each order into the database that the PG* variables name. The file holds the subscriber's
arguments as JSON.
"""
import asyncio
import json
import sys

import asyncpg
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

with open(sys.argv[2]) as file:
    config = json.load(file)
if "ack_policy" in config:
    config["ack_policy"] = AckPolicy(config["ack_policy"])

broker = KafkaBroker(sys.argv[1].split(","))
app = FastStream(broker)


@app.on_startup
async def connect():
    global database
    database = await asyncpg.create_pool(min_size=1)


@broker.subscriber("orders", group_id="warehouse", **config)
async def store(order: dict):
    await asyncio.sleep(0.2)  # Stands for a call to another service.
    await database.execute("insert into orders (id) values ($1)", order["id"])


asyncio.run(app.run())
