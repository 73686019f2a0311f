"""Publishes the pending rows of the outbox, and records the result of each."""
import json

from confluent_kafka import Producer

from common import FIXED, stopping
from plumbing import log
from service import PRODUCER, back_off, execute

RELAY_INTERVAL_SECONDS = 1
BATCH_SIZE = 50
FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS = 0.1, 2


def publish(events):
    """Sends each event once, and returns the events that were not acknowledged."""
    unacknowledged = dict(events)
    for row, order in events.items():

        def on_delivery(error, _, row=row):
            if error:
                log("failed to publish an event:", error)
            else:
                del unacknowledged[row]

        producer.produce("orders", json.dumps({"id": order}), str(order), on_delivery=on_delivery)
    while producer.flush(0.5):
        back_off(0)
    return unacknowledged


producer = Producer({**PRODUCER, "message.timeout.ms": 10_000})
while not stopping.is_set():
    events = dict(execute("select id, order_id from outbox where status = 'pending' order by id limit %s", [BATCH_SIZE]))
    if events:
        failed, delay = publish(events), FIRST_BACKOFF_SECONDS
        while failed and FIXED:
            back_off(delay)
            failed, delay = publish(failed), min(2 * delay, MAX_BACKOFF_SECONDS)
        execute(
            "update outbox set status = case when id = any(%s::bigint[]) then 'failed' else 'published' end where id = any(%s)",
            [list(failed), list(events)],
        )
    if len(events) < BATCH_SIZE:
        stopping.wait(RELAY_INTERVAL_SECONDS)
