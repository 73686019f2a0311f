"""A proxy with one fetcher per partition, which hands each record to an HTTP client and commits it when that succeeds."""
import contextlib

from confluent_kafka import KafkaError, KafkaException

from common import FIXED, stopping
from plumbing import Reader, log, post
from service import DISCOVERY, back_off

CONFIG = {
    "group.id": "proxy",
    "auto.offset.reset": "error",  # The proxy chooses each fetcher's offset itself.
    "queued.min.messages": 64,
    "fetch.queue.backoff.ms": 100,
    "auto.commit.interval.ms": 500,
    **DISCOVERY,
}


def choose_offsets(partitions):
    """Starts each fetcher at the committed offset, or at the oldest record if the log does not have that offset."""
    if not partitions:
        return
    committed = {each.partition: each.offset for each in reader.consumer.committed(partitions, timeout=5)}
    for each in partitions:
        watermarks = reader.consumer.get_watermark_offsets(each, timeout=5)
        if watermarks is None:
            raise KafkaException(KafkaError(KafkaError._TIMED_OUT))
        low, high = watermarks
        each.offset = committed[each.partition] if low <= committed[each.partition] <= high else low


def is_out_of_range(error):
    return error.code() == KafkaError._AUTO_OFFSET_RESET and "out of range" in error.str().lower()


def next_record():
    try:
        message = reader.consumer.poll(0.5)
        if message is None or not message.error():
            return message
        if is_out_of_range(message.error()) and not FIXED:
            log("fetcher stopped: partition", message.partition())
            return None
        raise KafkaException(message.error())
    except KafkaException as error:
        log("restarting the fetchers:", error)
        reader.reopen()
        return None


with contextlib.closing(Reader(CONFIG, on_assign=choose_offsets)) as reader:
    while not stopping.is_set():
        if (message := next_record()) is not None:
            while not post(message):
                back_off()
            reader.store([message])
