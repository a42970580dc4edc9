"""Purges and redrives against real clusters."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import Spool, until

from spoolraft import AsyncClient, Error, Message, OutcomeUnknown, Settlement


def fail_into_dead(spool: Spool, tenants: list[str]) -> None:
    client = spool.client
    client.create_queue("dead")
    client.update_queue("q", deadLetterQueue="dead")
    client.send_batch("q", [Message("x", tenant=tenant) for tenant in tenants])
    client.settle_batch([Settlement(d, "fail") for d in client.receive_batch("q", len(tenants))])
    until(lambda: spool.stats("dead")["total"] == len(tenants))


def test_a_redrive_reports_what_it_moved_and_skipped(spool: Spool) -> None:
    fail_into_dead(spool, ["a", "b", "b"])
    client = spool.client
    client.send("dead", "has no origin")
    with pytest.raises(ValueError, match="empty"):
        client.redrive_queue("dead", tenant="")
    assert client.redrive_queue("dead", tenant="b", per_second=10)["done"] == 2
    job = client.redrive_queue("dead")
    assert (job["done"], job["skipped"], spool.stats()["total"]) == (1, 1, 3)


def test_only_a_tenants_purge_passes_a_redrive(spool: Spool) -> None:
    fail_into_dead(spool, ["other"] * 200 + ["gone"] * 3)
    client = spool.client
    with pytest.raises(OutcomeUnknown):
        client.redrive_queue("dead", per_second=1, timeout=2)
    with pytest.raises(Error) as refusal:
        client.purge_queue("dead")
    assert refusal.value.kind == "job_running"
    purged = client.purge_queue("dead", tenant="gone") + client.purge_queue("q", tenant="gone")
    assert purged == 3


def test_many_tenants_are_purged_at_once(spool: Spool) -> None:
    tenants = [f"customer{i}" for i in range(100)]
    spool.client.send_batch("q", [Message("x", tenant=tenant) for tenant in tenants])
    with ThreadPoolExecutor(len(tenants)) as pool:
        counts = list(pool.map(lambda tenant: spool.client.purge_queue("q", tenant=tenant), tenants))
    assert counts == [1] * len(tenants)


def test_the_asynchronous_client_redrives_and_purges(spool: Spool) -> None:
    fail_into_dead(spool, ["a", "b"])

    async def main() -> tuple[int, int]:
        async with AsyncClient(spool.nodes, "test", spool=spool.name) as client:
            job = await client.redrive_queue("dead")
            return job["done"], await client.purge_queue("q", tenant="a")

    assert asyncio.run(main()) == (2, 1)
