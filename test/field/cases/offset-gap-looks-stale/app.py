"""Archives each partition in files, whose names hold the offsets."""
import fcntl
import os
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from common import CLIENT, FIXED, ids, stopping

expected, pending = {}, {}


def stored(partition):
    """A file's name is the offset that follows it."""
    os.makedirs(f"store/{partition}", exist_ok=True)
    return max((int(name[:-4]) for name in os.listdir(f"store/{partition}") if name.endswith(".ids")), default=None)


def rotate(partition):
    with open(f"store/{partition}/lease", "w") as lease:
        fcntl.flock(lease, fcntl.LOCK_EX)
        start, batch = stored(partition) or 0, pending.pop(partition)
        end = batch[-1].offset() + 1
        if end > start:
            with open(f"store/{partition}/open", "w") as file:
                file.writelines(f"{id}\n" for id in ids(each for each in batch if each.offset() >= start))
            os.rename(file.name, f"store/{partition}/{end}.ids")
    consumer.commit(offsets=[TopicPartition("in", partition, end)])


def assigned(_, partitions):
    for each in partitions:
        expected[each.partition] = stored(each.partition)
        each.offset = expected[each.partition] or OFFSET_BEGINNING
    consumer.assign(partitions)


consumer = Consumer({**CLIENT, "group.id": "archive", "enable.auto.commit": False, "session.timeout.ms": 30_000})
consumer.subscribe(["in"], on_assign=assigned, on_revoke=lambda *_: pending.clear())
rotated = time.time()
while not stopping.is_set():
    message = consumer.poll(0.2)
    if message is not None and not message.error():
        partition, offset = message.partition(), message.offset()
        is_stale = expected[partition] is not None and (offset < expected[partition] if FIXED else offset != expected[partition])
        if not is_stale:
            pending.setdefault(partition, []).append(message)
            expected[partition] = offset + 1
    if time.time() - rotated > 1:
        for partition in list(pending):
            rotate(partition)
        rotated = time.time()
consumer.close()
