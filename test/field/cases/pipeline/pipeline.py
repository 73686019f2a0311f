"""Writes an invoice for each order, and commits once the invoices are acknowledged."""
import shop

consumer = shop.consumer_of({"enable.auto.commit": False})
producer = shop.producer_of({"enable.idempotence": True})

for orders in shop.batches(consumer):
    for order in orders:
        producer.produce("invoices", order.value(), order.key(), on_delivery=shop.raise_error)
    producer.flush()
    shop.commit(consumer, orders)
consumer.close()
