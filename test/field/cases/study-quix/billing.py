"""A Quix Streams pipeline that writes an invoice for each order. It has no state."""
import os

from quixstreams import Application

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    loglevel="WARNING",
)
orders = app.dataframe(app.topic("orders"))
orders.apply(lambda order: {"order": order["id"]}).to_topic(app.topic("invoices"))
app.run()
