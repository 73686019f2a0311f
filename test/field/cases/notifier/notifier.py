"""Posts each order to an HTTP service. subscriber.json holds the arguments of FastStream's subscriber."""
import asyncio
import json
import os

import httpx
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

with open("subscriber.json") as file:
    config = json.load(file)
if "ack_policy" in config:
    config["ack_policy"] = AckPolicy(config["ack_policy"])

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","))
service = httpx.AsyncClient(trust_env=False)


@broker.subscriber("orders", group_id="notifier", **config)
async def notify(order: dict):
    response = await service.post(os.environ["SERVICE_URL"], json=order)
    response.raise_for_status()


asyncio.run(FastStream(broker).run())
