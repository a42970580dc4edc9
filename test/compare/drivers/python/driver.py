"""Performs the task in its argument, with spoolraft's client or NATS's. internal/load/task.go describes tasks."""

import asyncio
import base64
import itertools
import json
import os
import sys
import threading
import time
import uuid
from collections.abc import Awaitable, Callable

import nats
from nats.aio.msg import Msg

import spoolraft

TASK = json.loads(sys.argv[1])
ROLE, QUEUE, SIZE, CONCURRENCY = TASK["role"], TASK["queue"], TASK["size"], TASK["concurrency"]
PAUSE = TASK["pauseMs"] / 1000
ONLY_SENDS = ROLE in ("send", "publish")
CALLERS = CONCURRENCY if ONLY_SENDS else int(ROLE == "time")
PREFETCH = 500  # the default of NATS's Go client
POOL = base64.b64encode(os.urandom(12 << 20)) if ONLY_SENDS else b""
OFFSETS = itertools.cycle(range(0, len(POOL), SIZE))


def next_payload() -> bytes:
    if ROLE == "time":
        return b"%*.6f" % (SIZE, time.monotonic())
    offset = next(OFFSETS)
    return POOL[offset : offset + SIZE]


def print_latency(payload: bytes) -> None:
    os.write(1, b"%.3f\n" % ((time.monotonic() - float(payload)) * 1000))


def handle(payload: bytes) -> None:
    if ROLE == "time":
        print_latency(payload)
    elif PAUSE:
        time.sleep(PAUSE)


async def handle_async(payload: bytes) -> None:
    if ROLE == "time":
        print_latency(payload)
    elif PAUSE:
        await asyncio.sleep(PAUSE)


def result_of(payload: bytes) -> dict[str, int] | None:
    return {"ok": True, "bytes": len(payload)} if TASK["results"] else None


def run_threads() -> None:
    client = spoolraft.Client(TASK["nodes"].split(","), in_order=True)
    store = client.publish if ROLE == "publish" else client.send

    def handler(delivery: spoolraft.Delivery) -> dict[str, int] | None:
        handle(delivery.payload)
        if ROLE == "pass":
            client.ack_and_send(delivery, TASK["next"], spoolraft.Message(delivery.payload))
        return result_of(delivery.payload)

    def call() -> None:
        while True:
            store(QUEUE, next_payload(), dedup_key=uuid.uuid4().hex)
            if PAUSE:
                time.sleep(PAUSE)

    def fail(failure: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(failure)
        os._exit(1)

    threading.excepthook = fail
    for _ in range(CALLERS):
        threading.Thread(target=call, daemon=True).start()
    if ONLY_SENDS:
        threading.Event().wait()
    spoolraft.Worker(client, QUEUE, handler, concurrency=CONCURRENCY).run()


async def run_tasks(send: Callable[[str, bytes], Awaitable[object]], work: Callable[[], Awaitable[None]]) -> None:
    async def call() -> None:
        while True:
            await send(uuid.uuid4().hex, next_payload())
            if PAUSE:
                await asyncio.sleep(PAUSE)

    workers = [] if ONLY_SENDS else [work()]
    await asyncio.gather(*workers, *(call() for _ in range(CALLERS)))


async def run_asyncio() -> None:
    client = spoolraft.AsyncClient(TASK["nodes"].split(","), in_order=True)
    store = client.publish if ROLE == "publish" else client.send

    async def handler(delivery: spoolraft.Delivery) -> dict[str, int] | None:
        await handle_async(delivery.payload)
        if ROLE == "pass":
            await client.ack_and_send(delivery, TASK["next"], spoolraft.Message(delivery.payload))
        return result_of(delivery.payload)

    worker = spoolraft.Worker(client, QUEUE, handler, concurrency=CONCURRENCY)
    await run_tasks(lambda key, payload: store(QUEUE, payload, dedup_key=key), worker.run_async)


async def run_nats() -> None:
    stream = (await nats.connect(TASK["nodes"])).jetstream()
    jobs: asyncio.Queue[Msg] = asyncio.Queue(PREFETCH)
    # A fetch waits until its batch is full, which would delay a lone job or the next of a group.
    batch = 1 if ROLE == "time" or TASK["ordered"] else PREFETCH

    async def fetch() -> None:
        subscription = await stream.pull_subscribe_bind("workers", QUEUE)
        while True:
            for message in await subscription.fetch(batch, timeout=30):
                await jobs.put(message)

    async def slot() -> None:
        while True:
            message = await jobs.get()
            await handle_async(message.data)
            if ROLE == "pass":
                await stream.publish(TASK["next"], message.data, headers={"Nats-Msg-Id": uuid.uuid4().hex})
            await message.ack()

    async def work() -> None:
        await asyncio.gather(fetch(), *(slot() for _ in range(CONCURRENCY)))

    await run_tasks(lambda key, payload: stream.publish(QUEUE, payload, headers={"Nats-Msg-Id": key}), work)


if TASK["system"] == "nats":
    asyncio.run(run_nats())
elif TASK["asyncio"]:
    asyncio.run(run_asyncio())
else:
    run_threads()
