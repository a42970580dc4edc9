"""Reading and cancelling a stored message, and what its handler then sees."""

import asyncio
from typing import Any

import pytest
from conftest import Spool, run_once

import spoolraft
from spoolraft import Delivery


def handle_of(spool: Spool, id: str) -> str:
    return spool.client.find(id, handles=True)["items"][-1]["handle"]


def test_a_tenants_delayed_job_is_read_and_cancelled(spool: Spool) -> None:
    client = spool.client
    sent = client.send("q", {"n": 1}, delay=3600, tenant="acme", attributes={"für": "Müller"})
    handle = handle_of(spool, sent.id)
    job = client.inspect(handle)
    assert (job.id, job.state, job.tenant) == (sent.id, "delayed", "acme")
    assert (job.data, job.attributes) == ({"n": 1}, {"für": "Müller"})
    asyncio.run(spoolraft.AsyncClient(spool.nodes, "test", spool=spool.name).cancel(handle))
    assert client.find(sent.id)["items"][-1]["ended"] == "discarded"
    for call in client.inspect, client.cancel:
        with pytest.raises(spoolraft.Refused, match="stale_token"):
            call(handle)
        with pytest.raises(TypeError, match="handles=True"):
            call(None)


def test_a_lost_response_leaves_only_a_cancellation_unknown(spool: Spool) -> None:
    handle = handle_of(spool, spool.client.send("q", "x").id)
    spool.fault("drop", "inspect", count=1)
    with pytest.raises(spoolraft.Unavailable):
        spool.connect(retry_for=0).inspect(handle)
    spool.fault("drop", "discard", count=1)
    with pytest.raises(spoolraft.OutcomeUnknown, match="stale_token"):
        spool.client.cancel(handle)
    assert spool.stats()["total"] == 0


@pytest.mark.parametrize(
    ("reason", "options"), [("shutdown", {"drain_timeout": 0}), ("timeout", {"timeout": 0.1}), ("lost", {"lease": 3})]
)
def test_a_handler_learns_why_it_was_cancelled(spool: Spool, reason: str, options: dict[str, Any]) -> None:
    seen = []

    def handler(delivery: Delivery) -> None:
        if reason == "lost":
            seen.append(delivery.cancel_reason)
            spool.client.cancel(handle_of(spool, delivery.id))
        try:
            delivery.sleep(600)
        finally:
            seen.append(delivery.cancel_reason)

    run_once(spool, handler, **{"drain_timeout": 600, **options})
    assert seen == ([None, "lost"] if reason == "lost" else [reason])
