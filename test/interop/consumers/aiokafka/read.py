"""Prints `pos` and the value of each record, by aiokafka."""
import asyncio
import sys

from aiokafka import AIOKafkaConsumer


async def read() -> None:
    records = AIOKafkaConsumer("app", bootstrap_servers="localhost:9092", group_id="my-reader", auto_offset_reset="earliest")
    async with records:
        async for record in records:
            sys.stdout.buffer.write(b"%s %s\n" % (dict(record.headers)["pos"], record.value))
            sys.stdout.flush()


asyncio.run(read())
