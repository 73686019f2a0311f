"""Posts batches to an HTTP service, and stores their offsets afterwards."""
import http.client
import json
import os
import sys
import urllib.error
import urllib.request

from confluent_kafka import Consumer, KafkaException

from common import CLIENT, FIXED, ids, records, stopping


def deliver(batch):
    """Whether the service took the batch. Passing errors are retried without limit."""
    wait, following = 1, 1
    while True:
        try:
            body = json.dumps([{"id": id} for id in ids(batch)]).encode()
            urllib.request.urlopen(os.environ["SERVICE_URL"], body, timeout=60).read()
            return True
        except urllib.error.HTTPError as error:
            if not (FIXED or error.code in (408, 429) or error.code >= 500 and error.code != 501):
                print("not retriable:", error, flush=True)
                return False
        except (OSError, http.client.HTTPException) as error:
            print("retrying:", error, flush=True)
        if stopping.wait(wait):
            consumer.close()
            sys.exit()
        wait, following = following, min(30, wait + following)


consumer = Consumer({**CLIENT, "group.id": "shipper", "enable.auto.offset.store": False, "session.timeout.ms": 10_000})
consumer.subscribe(["in"])
while not stopping.is_set():
    batch = records(consumer.consume(1000, 1))
    if batch and deliver(batch):
        for message in batch:
            try:
                consumer.store_offsets(message)
            except KafkaException:
                pass  # The partition is no longer ours.
consumer.close()
