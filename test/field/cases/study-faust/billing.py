"""A Faust agent that writes an invoice for each order."""
import os

import faust

app = faust.App(
    "billing",
    broker=[f"kafka://{address}" for address in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")],
    processing_guarantee="exactly_once",
    topic_partitions=3,
    topic_replication_factor=3,
)
orders = app.topic("orders")
invoices = app.topic("invoices")


@app.agent(orders)
async def bill(stream):
    async for order in stream:
        await invoices.send(value={"order": order["id"]})


app.main()
