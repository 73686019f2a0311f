"""A source connector that polls an append-only table for the rows after its offset, and publishes them."""
from common import FIXED, stopping
from service import Writer, execute

POLL_INTERVAL_SECONDS = 1
BATCH_MAX_ROWS = 100
BY_SERIAL = "select 0, serial, id from orders where serial > %(serial)s order by serial limit %(limit)s"
# Every transaction below the snapshot's xmin has ended, so no row can appear before the new offset.
BY_TRANSACTION = """
    select xid, serial, id from orders
    where (xid, serial) > (%(xid)s, %(serial)s) and xid < pg_snapshot_xmin(pg_current_snapshot())::text::bigint
    order by xid, serial limit %(limit)s"""

writer = Writer()
[(xid, serial)] = execute("select xid, serial from source_offset")
while not stopping.is_set():
    rows = execute(BY_TRANSACTION if FIXED else BY_SERIAL, {"xid": xid, "serial": serial, "limit": BATCH_MAX_ROWS})
    if rows:
        writer.send("orders", [{"id": id} for *_, id in rows])
        xid, serial, _ = rows[-1]
        execute("update source_offset set xid = %s, serial = %s", [xid, serial])
    if len(rows) < BATCH_MAX_ROWS:
        stopping.wait(POLL_INTERVAL_SECONDS)
