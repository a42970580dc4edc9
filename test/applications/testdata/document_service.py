"""Translates customers' documents page by page, and calls a webhook for each finished one.

Usage: document_service.py front|workers

`documents` is the example in the guide to results. The front serves the socket that it inherits as descriptor 3.
MODEL is the address that translates a page, and WEBHOOK the one that hears of a document.
"""

import contextlib
import json
import os
import socket
import sys
from collections.abc import Awaitable, Callable
from typing import Any

import httpx
import uvicorn
from documents import client, convert, is_wanted

import spoolraft

type Json = dict[str, Any]

http = httpx.AsyncClient(timeout=None, trust_env=False)


async def check_and_convert(job: spoolraft.Delivery) -> None:
    if job.text.startswith("corrupt"):
        raise spoolraft.Permanent("this is no document")
    await convert(job)


async def translate(page: spoolraft.Delivery) -> str | None:
    if not await is_wanted(page):
        return None
    response = await http.post(os.environ["MODEL"], content=page.payload)
    if response.is_client_error:
        raise spoolraft.Permanent("the model refused a page")
    return response.raise_for_status().text


async def deliver(job: spoolraft.Delivery) -> str:
    response = await http.post(os.environ["WEBHOOK"], content=job.payload)
    response.raise_for_status()
    return job.text


def describe(status: spoolraft.Status) -> Json:
    text = status.text if status.state == "succeeded" else None
    return {"state": status.state, "text": text, "reason": status.reason, "progress": status.progress_data}


async def route(method: str, path: list[str], body: bytes) -> Json:
    match method, path:
        case "POST", [customer, "folders", folder]:
            return {"id": (await client.send("documents", body, tenant=customer, group=folder)).id}
        case _, [customer, "documents", document, *_] if (await client.status(document)).tenant != customer:
            return {"state": "unknown"}
        case "GET", [_, "documents", document]:
            return describe(await client.status(document))
        case "GET", [_, "documents", document, "wait", seconds]:
            with contextlib.suppress(spoolraft.Unsuccessful, spoolraft.WaitTimeout):
                await client.wait(document, timeout=float(seconds))
            return describe(await client.status(document))
        case "DELETE", [_, "documents", document]:
            return {"state": (await client.cancel(document)).state}
        case "DELETE", [customer]:
            for queue in "dead", "documents", "pages", "deliveries", "dead":
                await client.purge_queue(queue, tenant=customer)
            return {}
    raise LookupError(f"no route for {method} {path}")


async def front(scope: Json, receive: Callable[[], Awaitable[Json]], send: Callable[[Json], Awaitable[None]]) -> None:
    parts = [await receive()]
    while parts[-1].get("more_body"):
        parts.append(await receive())
    answer = await route(scope["method"], scope["path"].split("/")[1:], b"".join(part["body"] for part in parts))
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": json.dumps(answer).encode()})


if sys.argv[1] == "front":
    uvicorn.Server(uvicorn.Config(front, lifespan="off", log_level="warning")).run([socket.socket(fileno=3)])
else:
    spoolraft.run_workers(
        spoolraft.Worker(client, "documents", check_and_convert, concurrency=32, drain_timeout=1),
        spoolraft.Worker(client, "pages", translate, concurrency=4, drain_timeout=1),
        spoolraft.Worker(client, "deliveries", deliver, concurrency=4, drain_timeout=1),
    )
