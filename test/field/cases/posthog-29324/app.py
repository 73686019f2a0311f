"""An import worker that copies a file of events to a topic in chunks, at a limited rate. Its job is a row in PostgreSQL."""
import json

from common import FIXED, stopping
from plumbing import log
from service import Writer, back_off, execute

MAX_CHUNK_EVENTS = 200
SECONDS_PER_CHUNK = 1


def claim_job():
    """Waits for a job that may run, and returns its position in the file."""
    statuses = ["running", "paused"] if FIXED else ["running"]
    while not (jobs := execute("select position from jobs where status = any(%s)", [statuses])):
        back_off(1)
    return jobs[0][0]


def read_chunk(position):
    """Returns the events of the next complete lines, and the position after them."""
    events = []
    with open("events.jsonl", "rb") as source:
        source.seek(position)
        while len(events) < MAX_CHUNK_EVENTS and (line := source.readline()).endswith(b"\n"):
            position += len(line)
            try:
                events.append({"id": int(json.loads(line)["id"])})
            except (TypeError, ValueError, KeyError):
                log("skipping an invalid line")
    return events, position


def commit_chunk(events, end):
    """Pauses the job while the chunk is in doubt, so that an interrupted job shows an operator where to look."""
    execute("update jobs set status = 'paused'")
    writer.send("events", events)
    if not FIXED:
        back_off(SECONDS_PER_CHUNK)
    execute("update jobs set status = 'running', position = %s", [end])
    if FIXED:
        back_off(SECONDS_PER_CHUNK)


writer = Writer()
position = claim_job()
while not stopping.is_set():
    events, end = read_chunk(position)
    if end == position:
        back_off(0.2)
    else:
        commit_chunk(events, end)
        position = end
