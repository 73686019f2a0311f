"""A stateless Quix Streams pipeline that turns orders into invoices. The twins differ in the library's version."""

import os
import tempfile

from quixstreams import Application

# The library creates its state directory even for a stateless pipeline.
state = tempfile.TemporaryDirectory()
app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    state_dir=state.name,
)
orders = app.topic("orders", value_deserializer="json")
invoices = app.topic("invoices", value_serializer="json")
app.run(app.dataframe(orders).apply(lambda order: {"order": order["id"], "total": 42}).to_topic(invoices))
