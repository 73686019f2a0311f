from confluent_kafka import Producer

from shop import CLUSTER, confirm, orders

producer = Producer({**CLUSTER, "client.id": "checkout", "retries": 0})

for order in orders():
    producer.produce("orders", value=order)
    producer.flush()
    confirm(order)
