"""Small confluent-kafka applications whose right verdict is known. The first argument names one."""

import itertools
import json
import os
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

CLUSTER = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
if "KAFKA_SASL_MECHANISM" in os.environ:
    CLUSTER.update({name: os.environ["KAFKA_" + name.upper().replace(".", "_")]
                    for name in ["security.protocol", "sasl.mechanism", "sasl.username", "sasl.password"]})
SAFE = {**CLUSTER, "enable.idempotence": True}

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def batch_job():
    """Ends after so few requests that most faults cannot hit it."""
    producer = Producer({**CLUSTER, "acks": 1})
    for number in range(1000):
        producer.produce("orders", f"{os.getpid()}-{number}")
    producer.flush()


def paced_job(address=None):
    """Waits for each of its 60 records."""
    producer = Producer({**SAFE, **({"bootstrap.servers": address} if address else {})})
    for number in range(60):
        producer.produce("orders", str(number))
        producer.flush()
        time.sleep(0.25)


def failing_suite():
    """Fails in the end, like a test runner, and exits without a trace of that if it is stopped."""
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    paced_job()
    sys.exit(1)


def steady_producer(burst="1", pause="0.03"):
    producer = Producer(SAFE)
    for number in itertools.count():
        producer.produce("orders", f"{os.getpid()}-{number}")
        print(f"accepted {os.getpid()}-{number}")
        producer.poll(0)
        if (number + 1) % int(burst) == 0 and stopping.wait(float(pause)):
            break
    producer.flush()


def exit_unless_too_large(error, _message):
    if error and error.code() != KafkaError.MSG_SIZE_TOO_LARGE:
        os._exit(1)


def pipeline(acks="all", work="0", reset="earliest"):
    """Copies orders to invoices, and commits only what it has flushed. It drops an invoice that is too large."""
    producer = Producer(SAFE if acks == "all" else {**CLUSTER, "acks": acks})
    consumer = Consumer({**CLUSTER, "group.id": "billing", "auto.offset.reset": reset,
                         "enable.auto.offset.store": False, "auto.commit.interval.ms": 1000})
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        order = consumer.poll(0.2)
        if order is None or order.error():
            continue
        time.sleep(float(work))
        producer.produce("invoices", json.dumps({"order": json.loads(order.value())["id"]}), on_delivery=exit_unless_too_large)
        producer.flush()
        try:
            consumer.store_offsets(order)
        except Exception:  # The partition has been revoked, and its next owner repeats the order.
            pass
    consumer.close()


def next_orders(consumer):
    """Raises the errors that librdkafka does not retry. After one for OffsetFetch, it never starts the partition (librdkafka#5586)."""
    final = [KafkaError.GROUP_AUTHORIZATION_FAILED, KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.UNKNOWN, KafkaError._FATAL]
    messages = consumer.consume(50, 0.2)
    for message in messages:
        error = message.error()
        if error and (error.code() in final or "fetch committed offset" in error.str()):
            raise KafkaException(error)
    return [message for message in messages if not message.error()]


def careful_pipeline(protocol="classic"):
    """Commits after each batch, and exits without a commit if a write has failed."""
    producer = Producer(SAFE)
    session = {"heartbeat.interval.ms": 500} if protocol == "classic" else {}
    # If its first Metadata request is lost, the consumer joins only at the next refresh (docs/testing/client-traps.md).
    consumer = Consumer({**CLUSTER, **session, "group.id": "billing", "group.protocol": protocol,
                         "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "topic.metadata.refresh.interval.ms": 10000})
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = next_orders(consumer)
        if not orders:
            continue
        for order in orders:
            producer.produce("invoices", order.value(), on_delivery=lambda error, _: error and os._exit(1))
        producer.flush()
        try:
            consumer.commit(asynchronous=False)
        except KafkaException:  # A later commit covers these orders, or their next owner repeats them.
            pass
    consumer.close()


def transactional_pipeline():
    """Copies orders to invoices exactly once, and exits on any error."""
    producer = Producer({**CLUSTER, "transactional.id": f"billing-{os.environ['HOLDFAST_INSTANCE']}"})
    producer.init_transactions()
    consumer = Consumer({**CLUSTER, "group.id": "billing", "auto.offset.reset": "earliest",
                         "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = next_orders(consumer)
        if not orders:
            continue
        producer.begin_transaction()
        for order in orders:
            producer.produce("invoices", order.value())
        producer.flush()
        ends = {order.partition(): order.offset() + 1 for order in orders}
        offsets = [TopicPartition("orders", partition, end) for partition, end in ends.items()]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    consumer.close()


def share_consumer():
    from confluent_kafka import ShareConsumer

    producer, consumer = Producer(SAFE), ShareConsumer({**CLUSTER, "group.id": "workers"})
    consumer.subscribe(["orders"])
    for number in range(40):
        producer.produce("orders", str(number))
        producer.flush()
        consumer.poll(0.1)
    consumer.close()


globals()[sys.argv[1]](*sys.argv[2:])
