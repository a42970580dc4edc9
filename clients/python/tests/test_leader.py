"""The preference for the leader."""

import math
import threading
from collections.abc import Callable
from typing import Any

import pytest
import urllib3
from conftest import Scripted, Spool, outcomes, until

import spoolraft
from spoolraft._leader import Shortcut


class Recording(urllib3.PoolManager):
    """Remembers whether the last write went to the leader."""

    leader: str | None = None

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        response = super().urlopen(method, url, redirect, **options)
        if method == "POST":
            self.leader = response.headers.get("Spooler-Leader")
        return response


def finish_probes() -> None:
    for thread in threading.enumerate():
        if thread.name == "spoolraft-leader":
            thread.join()


def test_clients_reach_the_leader_from_every_node(spool: Spool) -> None:
    def reach_leader(nodes: list[str]) -> None:
        pool = Recording()
        client = spool.connect(nodes, in_order=True, pool=pool)
        until(lambda: client.receive("q", wait=0) is None and pool.leader == "true")

    for first in range(len(spool.nodes)):
        reach_leader(spool.nodes[first:] + spool.nodes[:first])


def test_no_search_if_turned_off(scripted: Callable[..., Scripted]) -> None:
    first = scripted((201, {"Spooler-Message-Id": "1-1", "Spooler-Leader": "false"}, b""))
    second = scripted((500, {}, b""))
    client = spoolraft.Client([first.url, second.url], "test", in_order=True, prefer_leader=False)
    for _ in range(5):
        client.send("q", "x")
    finish_probes()
    assert (len(first.paths), second.paths) == (5, [])


def test_a_hung_node_does_not_delay_the_search() -> None:
    released = threading.Event()
    shortcut = Shortcut(["a", "hung", "leader"], lambda address: address == "leader" or not released.wait())
    try:
        for _ in range(3):
            shortcut.note("a", "false")
        until(lambda: shortcut.leader == "leader")
    finally:
        released.set()


def test_long_polls_and_retries_stay_off_the_shortcut(
    scripted: Callable[..., Scripted], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._leader.FIRST_PAUSE", 0)
    monkeypatch.setattr("spoolraft._leader.AVOID_FOR", float("inf"))
    monkeypatch.setattr("spoolraft._transport.SHORTCUT_TIMEOUT", 60)
    follower = scripted((204, {"Spooler-Leader": "false"}, b""))
    leader = scripted((200, {"Spooler-Leader": "true"}, b""), (503, {"Retry-After": "1"}, b'{"message": "No quorum."}'))
    client = spoolraft.Client([follower.url, leader.url], "test", in_order=True)

    def receive(wait: int, times: int) -> tuple[int, int]:
        for _ in range(times):
            assert client.receive("q", wait=wait) is None
            finish_probes()
        return len(follower.paths), len(leader.paths)

    assert receive(wait=0, times=3) == (3, 1)  # the leader is probed
    assert receive(wait=20, times=1) == (4, 1)
    assert receive(wait=0, times=1) == (5, 2)  # the shortcut fails
    assert receive(wait=0, times=5) == (10, 2)  # and is not probed again


def shortcut_client(follower: Scripted, leader: Scripted, **options: Any) -> spoolraft.Client:
    """Returns a client that has found the leader."""
    client = spoolraft.Client([follower.url, leader.url], "test", in_order=True, **options)
    for _ in range(3):
        client.send("q", "x")
    finish_probes()
    return client


def stored(leads: str) -> tuple[int, dict[str, str], bytes]:
    return 201, {"Spooler-Message-Id": "1-1", "Spooler-Leader": leads}, outcomes({"status": 201})


PROBED = (200, {"Spooler-Leader": "true"}, b"")


def test_a_silent_leader_gets_only_writes_that_can_be_retried(
    scripted: Callable[..., Scripted], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._leader.FIRST_PAUSE", math.inf)
    monkeypatch.setattr("spoolraft._leader.FRESH_FOR", -1)
    follower, leader = scripted(stored("false")), scripted(PROBED, stored("true"))
    client = shortcut_client(follower, leader)
    client.send("q", "x")
    client.send_batch("q", [spoolraft.Message(b"x")])
    assert (len(follower.paths), len(leader.paths)) == (5, 1)
    client.send("q", "x", dedup_key="k")
    assert (len(follower.paths), len(leader.paths)) == (5, 2)


def test_a_rejected_shortcut_does_not_use_up_the_only_attempt(
    scripted: Callable[..., Scripted], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("spoolraft._leader.FRESH_FOR", math.inf)
    follower = scripted(stored("false"))
    leader = scripted(PROBED, (503, {"Retry-After": "1"}, b'{"message": "No quorum."}'))
    shortcut_client(follower, leader, retry_for=0).send("q", "x")
    assert (len(follower.paths), len(leader.paths)) == (4, 2)
