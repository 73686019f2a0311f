"""A group has committed offset 2 of 5. Its next consumer gets NOT_COORDINATOR for one OffsetFetch request."""
import asyncio
import contextlib
import os
import struct
import sys
import uuid

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

BROKER = os.environ["BOOTSTRAP_SERVERS"]
OFFSET_FETCH = 9
NOT_COORDINATOR = 16


def not_coordinator(version, topic):
    """Returns the body of the OffsetFetch response of a broker that is no longer the coordinator."""
    if version == 1:  # The error is in each partition.
        return struct.pack(f">ih{len(topic)}siiqhh", 1, len(topic), topic.encode(), 1, 0, -1, 0, NOT_COORDINATOR)
    assert 3 <= version <= 5, f"The proxy cannot encode OffsetFetch v{version}"
    return struct.pack(">iih", 0, 0, NOT_COORDINATOR)  # throttle_time_ms, no topics, error_code


async def read_frame(reader):
    return await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))


def frame(payload):
    return struct.pack(">i", len(payload)) + payload


async def start_proxy(broker, topic, errors):
    """Starts a proxy that fails the first `errors` OffsetFetch requests, and returns its address."""

    def address(port):
        return broker.host.encode() + struct.pack(">i", port)

    async def relay(from_client, to_client):
        nonlocal errors
        from_broker, to_broker = await asyncio.open_connection(broker.host, broker.port)
        with contextlib.suppress(EOFError, ConnectionError, asyncio.CancelledError):
            while request := await read_frame(from_client):
                api, version, correlation_id = struct.unpack_from(">hh4s", request)
                if api == OFFSET_FETCH and errors > 0:
                    errors -= 1
                    print(f"The proxy responds to OffsetFetch v{version} with NOT_COORDINATOR.")
                    response = correlation_id + not_coordinator(version, topic)
                else:
                    to_broker.write(frame(request))
                    # Advertise the proxy in Metadata and FindCoordinator responses.
                    response = (await read_frame(from_broker)).replace(address(broker.port), address(proxy_port))
                to_client.write(frame(response))
        to_broker.close()
        to_client.close()

    proxy_port = (await asyncio.start_server(relay, "127.0.0.1", 0)).sockets[0].getsockname()[1]
    return f"127.0.0.1:{proxy_port}"


async def run(errors):
    """Returns the offset of the first record that the consumer receives."""
    topic = f"orders-{uuid.uuid4()}"
    partition = TopicPartition(topic, 0)
    async with AIOKafkaProducer(bootstrap_servers=BROKER) as producer:
        for _ in range(5):
            await producer.send_and_wait(topic, b"order", partition=0)
        async with AIOKafkaConsumer(topic, bootstrap_servers=BROKER, group_id=topic, enable_auto_commit=False) as first:
            await first.commit({partition: 2})

        [broker] = producer.client.cluster.brokers()
        proxy = await start_proxy(broker, topic, errors)
        async with AIOKafkaConsumer(topic, bootstrap_servers=proxy, group_id=topic) as consumer:
            await consumer.position(partition)
            # With one more record, a consumer that has skipped to the end also receives one.
            await producer.send_and_wait(topic, b"order", partition=0)
            offset = (await consumer.getone()).offset
    print(f"Errors: {errors}. Committed offset: 2. First offset received: {offset}.")
    return offset


assert asyncio.run(asyncio.wait_for(run(errors=0), 120)) == 2, "The control failed"
if (offset := asyncio.run(asyncio.wait_for(run(errors=1), 120))) != 2:
    print(f"BUG: the consumer ignored the committed offset, and skipped {offset - 2} records")
    sys.exit(10)
print("OK: the consumer resumed at the committed offset")
