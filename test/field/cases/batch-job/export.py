"""A batch job. It exports 50 orders, prints each one that is acknowledged, and exits."""
import time
import uuid

import shop

producer = shop.producer_of({"enable.idempotence": True})
batch = uuid.uuid4().hex[:8]


def report(error, record):
    shop.log(error)
    if not error:
        print("exported", record.value().decode(), flush=True)


for number in range(50):
    order = f"{batch}-{number}"
    producer.produce("orders", order, order, on_delivery=report)
    producer.poll(0)
    time.sleep(0.05)  # Reading the next order
producer.flush()
