from confluent_kafka import Producer

from shop import CLUSTER, confirm, orders

producer = Producer({**CLUSTER, "client.id": "checkout", "linger.ms": 250})

for order in orders():
    producer.produce("orders", value=order)
    producer.poll(0)
    confirm(order)
print("Stopped")
