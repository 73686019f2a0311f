"""A log shipper. It batches lines for half a second, and exits when it gets SIGTERM."""
import os
import signal
import threading
import uuid

from confluent_kafka import Producer

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

producer = Producer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "enable.idempotence": True,
    "linger.ms": 500,
})
source = uuid.uuid4().hex[:8]
line_number = 0
while not stopping.wait(0.04):
    line_number += 1
    line = f"{source}-{line_number}"
    producer.produce("logs", key=line, value=line)
    producer.poll(0)
    print(f"accepted {line}")

if os.environ["VARIANT"] == "fixed":
    producer.flush()
