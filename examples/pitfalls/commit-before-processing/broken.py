from confluent_kafka import Consumer

from shop import CLUSTER, commit, ship, stopping

consumer = Consumer({
    **CLUSTER,
    "client.id": "shipping",
    "group.id": "shipping",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "session.timeout.ms": 10000,
    "heartbeat.interval.ms": 1000,
})
consumer.subscribe(["orders"])

while not stopping.is_set():
    orders = consumer.consume(10, timeout=0.5)
    if not orders:
        continue
    commit(consumer)
    for order in orders:
        ship(order)
consumer.close()
