"""Writes each partition to files whose names hold their offsets, and resumes after the last file."""
import os
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING

from common import FIXED, ids, stopping
from plumbing import Reader, log

FLUSH_SIZE = 1000
ROTATE_SECONDS = 2
FOLDER = Path("topics")
writers = {}


class Writer:
    def __init__(self, partition):
        self.partition, self.records, self.is_ignoring = partition, [], False
        ends = [int(file.stem.split("+")[3]) for file in FOLDER.glob(f"in+{partition}+*.txt")]
        self.next_offset = max(ends) + 1 if ends else None

    def write(self, message):
        if not FIXED and self.next_offset not in (None, message.offset()):
            if not self.is_ignoring:
                log(f"ignoring offset {message.offset()} of partition {self.partition}, expected {self.next_offset}")
            self.is_ignoring = True
            return
        self.next_offset, self.is_ignoring = message.offset() + 1, False
        self.records.append(message)
        if len(self.records) >= FLUSH_SIZE:
            self.rotate()

    def rotate(self):
        if self.records:
            temporary = FOLDER / f"{os.getpid()}.tmp"
            temporary.write_text("".join(f"{id}\n" for id in ids(self.records)))
            temporary.rename(FOLDER / f"in+{self.partition}+{self.records[0].offset()}+{self.records[-1].offset()}.txt")
            self.records = []


def recover(partitions):
    for each in partitions:
        writer = writers[each.partition] = Writer(each.partition)
        each.offset = writer.next_offset or OFFSET_BEGINNING


FOLDER.mkdir(exist_ok=True)
reader = Reader({"group.id": "connect-files", "enable.auto.commit": False}, recover, writers.clear)
rotated_at = time.monotonic()
while not stopping.is_set():
    for message in reader.poll(0.2):
        writers[message.partition()].write(message)
    if time.monotonic() - rotated_at >= ROTATE_SECONDS:
        rotated_at = time.monotonic()
        for writer in writers.values():
            writer.rotate()
reader.close()
