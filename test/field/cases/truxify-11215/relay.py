"""Publishes the pending rows of the outbox, and marks them after their acknowledgement."""
from common import stopping
from service import Writer, execute

RELAY_INTERVAL_SECONDS = 1
BATCH_SIZE = 50

writer = Writer()
while not stopping.is_set():
    events = execute("select id, order_id from outbox where not published order by id limit %s", [BATCH_SIZE])
    if events:
        writer.send("orders", [{"id": order} for _, order in events])
        execute("update outbox set published = true where id = any(%s)", [[row for row, _ in events]])
    if len(events) < BATCH_SIZE:
        stopping.wait(RELAY_INTERVAL_SECONDS)
