"""Coroutine handlers and the asyncio client."""

import asyncio
import contextlib
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar

import httpx
import pytest
import urllib3
from conftest import Observed, Scripted, Spool, run_once, until

import spoolraft
from spoolraft import AsyncClient, Delivery, Message, Worker


def connect(spool: Spool, **options: object) -> AsyncClient:
    return AsyncClient(spool.nodes, "test", spool=spool.name, **options)


def test_handlers_share_an_http_client_across_messages_and_workers(spool: Spool) -> None:
    http, loops = httpx.AsyncClient(trust_env=False, timeout=60), []
    until(lambda: httpx.get(spool.nodes[0] + "/readyz", trust_env=False, timeout=60).is_success)

    async def handler(_: Delivery) -> None:
        (await http.get(spool.nodes[0] + "/readyz")).raise_for_status()
        loops.append(asyncio.get_running_loop())

    for _ in range(3):
        run_once(spool, handler)
    asyncio.run_coroutine_threadsafe(http.aclose(), loops[0]).result()
    assert (len(set(loops)), spool.stats()["ackedTotal"]) == (1, 3)


def test_waiting_coroutines_need_no_threads(spool: Spool) -> None:
    count, before = 500, set(threading.enumerate())
    threads: list[int] = []
    together = asyncio.Event()

    async def handler(_: Delivery) -> None:
        threads.append(len(set(threading.enumerate()) - before))
        if len(threads) == count:
            worker.stop()
            together.set()
        await together.wait()

    spool.client.send_batch("q", [Message("order")] * count)
    worker = Worker(spool.client, "q", handler, concurrency=count)
    worker.run()
    assert max(threads) <= 20 and spool.stats()["ackedTotal"] == count


def test_a_timeout_cancels_a_coroutine(spool: Spool) -> None:
    run_once(spool, lambda _: asyncio.sleep(600), timeout=0.1)
    assert spool.messages()[0]["reason"].startswith("TimeoutError: the handler timed out after 0.1s: Cancelled")


def test_a_task_that_exits_does_not_end_the_loop(spool: Spool) -> None:
    async def leave() -> None:
        sys.exit("done")

    async def handler(_: Delivery) -> None:
        await asyncio.create_task(leave())

    run_once(spool, handler, backoff=lambda *_: 3600)
    run_once(spool, lambda _: asyncio.sleep(0))
    assert (spool.messages()[0]["reason"], spool.stats()["ackedTotal"]) == ("SystemExit: done", 1)


@pytest.mark.parametrize("cancellations", [1, 2])
def test_a_worker_on_the_applications_loop_drains_when_it_is_cancelled(spool: Spool, cancellations: int) -> None:
    async def main() -> None:
        started, proceed = asyncio.Event(), asyncio.Event()

        async def handler(delivery: Delivery) -> None:
            started.set()
            await proceed.wait()
            await client.ack_and_send(delivery, "bills", Message("bill"))

        async with connect(spool) as client:
            await client.create_queue("bills")
            await client.send("q", "order")
            worker = asyncio.create_task(Worker(client, "q", handler, drain_timeout=600).run_async())
            await started.wait()
            for _ in range(cancellations):
                worker.cancel()
                await asyncio.sleep(0)
            if cancellations == 1:
                proceed.set()
            with pytest.raises(asyncio.CancelledError):
                await worker

    asyncio.run(main())
    until(lambda: spool.stats()["pending"] == 0)
    outcome = spool.stats("bills")["total"], spool.stats()["releasedTotal"]
    assert outcome == ((1, 0) if cancellations == 1 else (0, 1))


def test_sends_run_beside_the_loop_and_each_other(spool: Spool) -> None:
    together = threading.Barrier(21, timeout=120)

    async def main() -> None:
        client = connect(spool, pool=Observed(lambda operation: operation == "send" and together.wait()))
        sends = asyncio.gather(*(client.send("q", str(n)) for n in range(20)))
        await asyncio.sleep(0)
        await asyncio.to_thread(together.wait)  # reached only if no send blocks the loop
        assert len({sent.id for sent in await sends}) == 20
        with pytest.raises(spoolraft.Refused):
            await client.get_queue("missing")

    asyncio.run(main())


def test_a_timeout_includes_the_wait_for_a_thread(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    proceed = threading.Event()

    async def main() -> None:
        client = connect(spool, pool=Observed(lambda _: proceed.wait(120)))
        first = asyncio.create_task(client.send("q", "first", timeout=600))
        await asyncio.sleep(0)
        with pytest.raises(spoolraft.Unavailable):
            await client.send("q", "second", timeout=0.05)
        proceed.set()
        await first

    monkeypatch.setattr("spoolraft._async_steps.MAX_THREADS", 1)
    asyncio.run(main())
    assert spool.stats()["total"] == 1


def test_a_cancelled_send_is_not_retried(spool: Spool) -> None:
    threads: list[threading.Thread] = []

    async def main() -> None:
        async with connect(
            spool, retry_for=600, pool=Observed(lambda _: threads.append(threading.current_thread()))
        ) as client:
            send = asyncio.create_task(client.send("q", "order"))
            await asyncio.to_thread(until, lambda: threads)
            send.cancel()

    spool.fault("503", "send")
    asyncio.run(main())
    until(lambda: not threads[0].is_alive())


both_pools = pytest.mark.parametrize("pool", [lambda: None, lambda: Observed(id)], ids=["plain", "instrumented"])
NewPool = Callable[[], urllib3.PoolManager | None]


@both_pools
def test_a_receive_that_is_cancelled_in_flight_strands_nothing(spool: Spool, pool: NewPool) -> None:
    async def main() -> None:
        receive = asyncio.create_task(connect(spool, pool=pool()).receive("q", wait=60, lease=3600))
        await asyncio.to_thread(until, lambda: spool.stats()["pending"])
        receive.cancel()

    spool.client.send("q", "order")
    spool.fault("delay", "receives", when="after", count=1, delayMs=60_000)
    asyncio.run(main())
    until(lambda: spool.stats()["releasedTotal"] == 1)
    assert spool.receive().retries == 0


def test_a_receive_that_is_cancelled_in_doubt_strands_nothing(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def cancel(_: object) -> None:
        raise asyncio.CancelledError

    monkeypatch.setattr("spoolraft._steps.Pause.wait", cancel)
    spool.client.send("q", "order")
    spool.fault("500", "receives", when="after", count=1)
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(connect(spool).receive("q", lease=3600))
    until(lambda: spool.stats()["releasedTotal"] == 1)


@both_pools
def test_a_cancelled_receive_ends_its_poll_and_releases_a_late_grant(spool: Spool, pool: NewPool) -> None:
    def relay() -> None:
        """Lets the node see the poll only after the client has ended it."""
        with listener.accept()[0] as near, socket.create_connection(node) as far:
            near.settimeout(60)
            request = near.recv(65536)
            polling.set()
            assert near.recv(1) == b""
            far.sendall(request)
            near.sendall(far.recv(65536))

    async def main() -> None:
        receive = asyncio.create_task(client.receive("q", wait=60, lease=3600))
        await asyncio.to_thread(polling.wait)
        client.sync._transport.nodes = spool.nodes
        receive.cancel()

    polling = threading.Event()
    node = ("127.0.0.1", urllib3.util.parse_url(spool.nodes[0]).port or 0)
    spool.client.send("q", "order")
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as threads:
        client = AsyncClient(f"http://127.0.0.1:{listener.getsockname()[1]}", "test", spool=spool.name, pool=pool())
        relaying = threads.submit(relay)
        asyncio.run(main())
        relaying.result()
    until(lambda: spool.stats()["releasedTotal"] == 1)


def test_waiting_receives_hold_no_threads(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        receives = [asyncio.create_task(client.receive("q", wait=60)) for _ in range(count)]
        await asyncio.sleep(0)
        assert await client.receive("empty", wait=0) is None  # the only thread has sent all polls before this one
        assert not any(receive.done() for receive in receives)
        assert len(set(threading.enumerate()) - before) == 1
        await client.send_batch("q", [Message("order")] * count)
        assert len({delivery.id for delivery in await asyncio.gather(*receives)}) == count

    monkeypatch.setattr("spoolraft._async_steps.MAX_THREADS", 1)
    spool.client.create_queue("empty")
    count, before, client = 200, set(threading.enumerate()), connect(spool, prefer_leader=False)
    asyncio.run(main())


def test_pausing_calls_hold_no_threads(scripted: Callable[..., Scripted], monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        calls = [asyncio.create_task(client.send_batch("q", [Message("order")])) for _ in range(20)]
        await asyncio.to_thread(until, lambda: len(server.paths) == len(calls))

    monkeypatch.setattr("spoolraft._async_steps.MAX_THREADS", 1)
    server = scripted((429, {"Retry-After": "600"}, b'{"message": "No."}'))
    client = AsyncClient(server.url, "test", retry_for=3600)
    asyncio.run(main())


def test_leases_do_not_wait_behind_sends(spool: Spool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        client = connect(spool, pool=Observed(lambda route: route == "send" and proceed.wait(120)))
        send = asyncio.create_task(client.send("q", "held"))
        await asyncio.sleep(0)
        await client.renew(delivery, timeout=60)
        await client.ack(delivery, timeout=60)
        proceed.set()
        await send

    monkeypatch.setattr("spoolraft._async_steps.MAX_THREADS", 1)
    proceed = threading.Event()
    spool.client.send("q", "order")
    delivery = spool.receive()
    asyncio.run(main())


def test_a_poll_leaves_a_silent_node(spool: Spool) -> None:
    spool.client.send("q", "order")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        nodes = [f"http://127.0.0.1:{silent.getsockname()[1]}", *spool.nodes]
        client = AsyncClient(nodes, "test", spool=spool.name, in_order=True, timeout=1)
        assert asyncio.run(client.receive("q", wait=0)).text == "order"


def test_middleware_surrounds_the_retries_in_one_context(spool: Spool) -> None:
    class Marking(spoolraft.Middleware):
        @contextlib.contextmanager
        def send(self, sending: spoolraft.Sending) -> Iterator[None]:
            with mark.set("inside"):
                yield
            results.extend(sending.results)

    mark = ContextVar("mark", default="outside")
    seen, results = set(), []
    spool.fault("503", "send", count=2)
    client = connect(spool, middleware=[Marking()], prefer_leader=False, pool=Observed(lambda _: seen.add(mark.get())))
    assert ([asyncio.run(client.send("q", "order"))], seen) == (results, {"inside"})


def test_both_clients_have_the_same_methods() -> None:
    assert {name for name in vars(spoolraft.Client) if not name.startswith("_")} <= set(vars(AsyncClient))
