"""Writes exactly one invoice for each order. At an error, it aborts the transaction and exits."""
from confluent_kafka import KafkaException

import shop

# With the default strategy, send_offsets_to_transaction() can hang after an outage (librdkafka#5511).
producer = shop.producer_of({"transactional.id": "shop", "metadata.recovery.strategy": "none"})
producer.init_transactions()
consumer = shop.consumer_of({"enable.auto.commit": False})

for orders in filter(None, shop.batches(consumer)):
    offsets = shop.offsets_after(orders)
    producer.begin_transaction()
    try:
        for order in orders:
            producer.produce("invoices", order.value(), order.key())
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    except KafkaException as error:
        if error.args[0].txn_requires_abort():
            producer.abort_transaction()
            raise SystemExit(error)
        raise
consumer.close()
