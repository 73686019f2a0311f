"""Usage: app.py TABLE. One consumer group, which claims each event in a shared registry and then adds it to its own table."""
import contextlib
import sys

from common import FIXED, ids, stopping
from plumbing import Reader
from service import DISCOVERY, execute

TABLE = sys.argv[1]
GROUP = f"{TABLE}-service"
CLAIM_AND_APPLY = f"""
    with claimed as (
        insert into processed_events (scope, event_id) select %s, unnest(%s::bigint[]) order by 2
        on conflict do nothing returning event_id
    )
    insert into {TABLE} select event_id from claimed"""
scope = f"{GROUP}/in" if FIXED else "in"

with contextlib.closing(Reader({"group.id": GROUP, **DISCOVERY})) as reader:
    while not stopping.is_set():
        batch = reader.poll(0.5)
        if events := ids(batch):
            execute(CLAIM_AND_APPLY, [scope, events])
        reader.store(batch)
