"""Appends an invoice for each order to a file. It logs an invalid order, and means to go on with the next."""
import asyncio
import json
import os
import signal
import sys

from aiokafka import AIOKafkaConsumer

IS_FIXED = os.environ["VARIANT"] == "fixed"


class InvalidOrder(Exception):
    pass


def id_of(value):
    try:
        return format(json.loads(value)["id"], "d")
    except (KeyError, TypeError, ValueError) as error:
        raise InvalidOrder(error) from error


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asyncio.current_task().cancel)
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        group_id="billing",
        auto_offset_reset="earliest",
        # The consumer does not advance its position past a record for which this function raises.
        value_deserializer=None if IS_FIXED else id_of,
    )
    with open("invoices.log", "a", buffering=1) as invoices:
        async with consumer:
            while True:
                try:
                    order = await consumer.getone()
                    invoices.write('{"id":%s}\n' % (id_of(order.value) if IS_FIXED else order.value))
                except InvalidOrder as error:
                    print("Skipping an invalid order:", error, file=sys.stderr)
                except asyncio.CancelledError:
                    return


asyncio.run(main())
