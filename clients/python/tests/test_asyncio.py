"""Coroutine handlers and the asyncio client."""

import asyncio
import sys
import threading

import httpx
import pytest
from conftest import Observed, Spool, run_once, until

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

    monkeypatch.setattr("spoolraft._async_client.MAX_THREADS", 1)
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


def test_a_cancelled_receive_strands_nothing(spool: Spool) -> None:
    async def main() -> None:
        receive = asyncio.create_task(connect(spool).receive("q", wait=60))
        await asyncio.sleep(0)
        receive.cancel()

    asyncio.run(main())
    spool.client.send("q", "order")
    until(lambda: spool.stats()["releasedTotal"] == 1)
    assert spool.receive().retries == 0


def test_both_clients_have_the_same_methods() -> None:
    assert {name for name in vars(spoolraft.Client) if not name.startswith("_")} <= set(vars(AsyncClient))
