from confluent_kafka import Producer

from shop import CLUSTER, orders

producer = Producer({
    **CLUSTER,
    "client.id": "tracking",
    "enable.idempotence": False,
    "max.in.flight.requests.per.connection": 5,
    # One record per request puts several requests in flight, as heavy traffic would.
    "batch.num.messages": 1,
})

for order in orders():
    for status in ["placed", "paid", "packed", "shipped"]:
        producer.produce("tracking", key=order, value=status)
    producer.flush()
