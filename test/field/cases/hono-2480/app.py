"""Routes commands to an internal topic."""
import collections
import json

from confluent_kafka import KafkaException, Producer

from common import CLIENT, FIXED, ids, stopping
from plumbing import Progress, Reader, log

progress = Progress()
unsent = collections.deque()


def forget():
    global progress
    progress = Progress()


def forward(owner, message, id):
    def on_delivery(error, _):
        if error:
            log("forwarding again:", error)
            unsent.append((owner, message, id))
        else:
            owner.finish(message)

    try:
        producer.produce("internal", json.dumps({"id": id}), str(id), on_delivery=on_delivery)
    except (BufferError, KafkaException) as error:
        on_delivery(error, None)


producer = Producer({"bootstrap.servers": CLIENT["bootstrap.servers"], "acks": "all"})
reader = Reader({"group.id": "command-router", "auto.commit.interval.ms": 5000}, on_revoke=forget)
while not stopping.is_set():
    batch = reader.poll(0.1)
    for message in batch:
        progress.start(message)
        if found := ids([message]):
            unsent.append((progress, message, found[0]))
        else:
            progress.finish(message)
    for _ in range(len(unsent)):
        forward(*unsent.popleft())
    producer.poll(0)
    acknowledged = progress.take_committable()
    reader.store(acknowledged if FIXED else batch)
producer.flush(5)
if FIXED:
    reader.store(progress.take_committable())
reader.close()
