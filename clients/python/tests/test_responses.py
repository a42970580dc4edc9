"""Invalid arguments, and responses that a healthy cluster does not give."""

from collections.abc import Callable
from typing import Any

import pytest
from conftest import Reply, Scripted, outcomes

import spoolraft
from spoolraft import Message, OutcomeUnknown, Refused

STORED: Reply = (201, {"Spooler-Message-Id": "1-1"}, b"")
NO_LEADER: Reply = (503, {"Retry-After": "1", "Retry-After-Ms": "1"}, b'{"message": "No leader."}')
UNCONFIRMED: Reply = (500, {}, b'{"message": "Unknown.", "kind": "operation_unconfirmed"}')
FULL: Reply = (507, {}, b'{"message": "Full.", "kind": "spool_full"}')
GATEWAY: Reply = (503, {}, b'{"message": "No upstream."}')
LOGIN: Reply = (200, {}, b"<html>Sign in</html>")


def items(*each: dict[str, Any]) -> Reply:
    return 200, {}, outcomes(*each)


@pytest.mark.parametrize(
    ("replies", "key", "requests", "error"),
    [
        ([NO_LEADER, STORED], None, 2, None),
        ([UNCONFIRMED, STORED], "key", 2, None),
        ([UNCONFIRMED, STORED], None, 1, OutcomeUnknown),
        ([GATEWAY, STORED], None, 1, OutcomeUnknown),
        ([FULL, STORED], "key", 1, Refused),
        ([UNCONFIRMED, FULL], "key", 2, OutcomeUnknown),
        ([LOGIN, STORED], "key", 1, OutcomeUnknown),
        ([NO_LEADER, LOGIN, STORED], "key", 3, None),
        ([(307, {"Location": "/elsewhere"}, b""), STORED], "key", 1, OutcomeUnknown),
        ([(201, {"Content-Length": "9", **STORED[1]}, b"cut"), STORED], None, 1, OutcomeUnknown),
        ([(201, {}, None), STORED], "key", 2, None),
        ([(429, {}, None), STORED], None, 2, None),
        ([(404, {}, None), STORED], "key", 1, OutcomeUnknown),
    ],
)
def test_what_is_retried(
    scripted: Callable[..., Scripted], replies: list[Reply], key: str | None, requests: int, error: type | None
) -> None:
    server, raised = scripted(*replies, features=(404, {}, b"")), None  # no node responds before the send
    try:
        spoolraft.Client(server.url + "/v1/", "test").send("q", "a", dedup_key=key)
    except spoolraft.Error as e:
        raised = type(e)
    assert (server.paths, raised) == (["/v1/spools/default/queues/q/send"] * requests, error)


def test_a_batch_retries_a_group_from_its_failed_message(scripted: Callable[..., Scripted]) -> None:
    first = items({"status": 201}, {"status": 503}, {"status": 409, "kind": "predecessor_failed"})
    server = scripted(first, items({"status": 201}, {"status": 201}))
    assert len(spoolraft.Client(server.url, "test").send_batch("q", [Message("a", group="g")] * 3)) == 3
    assert len(server.paths) == 2


def test_a_batch_that_was_too_slow_is_sent_again_in_parts(scripted: Callable[..., Scripted]) -> None:
    server = scripted((408, {}, b'{"message": "Too slow."}'), items({"status": 201}))
    client = spoolraft.Client(server.url, "test")
    assert len(client.send_batch("q", [Message(bytes(100_000))] * 2)) == 2
    assert len(server.paths) == 3


def test_a_batch_leaves_a_node_that_fails_its_items(scripted: Callable[..., Scripted]) -> None:
    cut_off, healthy = scripted(items({"status": 503})), scripted(items({"status": 201}))
    spoolraft.Client([cut_off.url, healthy.url], "test", in_order=True).send_batch("q", [Message("a")])
    assert (len(cut_off.paths), len(healthy.paths)) == (1, 1)


def test_a_batch_stops_when_the_cluster_accepts_nothing(scripted: Callable[..., Scripted]) -> None:
    server = scripted(NO_LEADER)
    with pytest.raises(spoolraft.BatchError) as failure:
        spoolraft.Client(server.url, "test", retry_for=0).send_batch("q", [Message("a")] * 1001)
    assert [type(r) for r in failure.value.results] == [Refused] * 1000 + [spoolraft.Unavailable]
    assert len(server.paths) == 1


@pytest.mark.parametrize(
    "fields",
    [
        {"payload": {"ids": {1}}},
        {"payload": [float("nan")]},
        {"payload": None},
        {"dedup_key": 7},
        {"dedup_key": ""},
        {"dedup_key": "a\r\nb: c"},
        {"group": "é"},
        {"attributes": {"count": 1}},
        {"delay": -1},
        {"delay": float("nan")},
    ],
)
def test_an_invalid_message_is_rejected(fields: dict[str, Any]) -> None:
    with pytest.raises((TypeError, ValueError), match=r"payload|dedup_key|group|attribute|delay"):
        Message(**{"payload": "a", **fields})


@pytest.mark.parametrize(
    "fields", [{"op": "renew"}, {"delay": 5}, {"op": "release", "reason": "busy"}, {"op": "nack", "delay": -0.5}]
)
def test_a_settlement_rejects_what_it_cannot_apply(fields: dict[str, Any]) -> None:
    with pytest.raises(ValueError):
        spoolraft.Settlement(spoolraft.Delivery("1-1", b"", "lease"), **fields)


@pytest.mark.parametrize(
    ("nodes", "key"),
    [(None, "key"), ("node:8080", "key"), ("http://node", None), ("http://node", "key\n"), ("http://a:b@node", "key")],
)
def test_an_invalid_configuration_is_rejected(
    monkeypatch: pytest.MonkeyPatch, nodes: str | None, key: str | None
) -> None:
    monkeypatch.delenv("SPOOLER_API", raising=False)
    monkeypatch.delenv("SPOOLER_KEY", raising=False)
    with pytest.raises(ValueError, match="API"):
        spoolraft.Client(nodes, key)


@pytest.mark.parametrize("status", [401, 404, 503])
def test_an_error_without_a_body_or_a_length_keeps_its_status(scripted: Callable[..., Scripted], status: int) -> None:
    with pytest.raises(OutcomeUnknown) as raised:
        spoolraft.Client(scripted((status, {}, None)).url, "test").send("q", "x")
    assert raised.value.status == status


@pytest.mark.parametrize(
    "answer",
    [
        (404, {}, b'{"message": "No route."}'),
        (403, {}, b""),
        (405, {}, b""),
        GATEWAY,
        LOGIN,
        (200, {}, b"{}"),
        (200, {}, b'{"update": ""}'),
    ],
)
def test_exist_ok_changes_nothing_if_it_cannot_learn_the_losses(
    scripted: Callable[..., Scripted], answer: Reply
) -> None:
    server = scripted((409, {}, b'{"message": "It exists.", "kind": "queue_exists"}'), answer)
    with (
        spoolraft.Client(server.url, api_key="test", retry_for=0) as client,
        pytest.raises(spoolraft.Error, match=r"was not changed.*update_queue"),
    ):
        client.create_queue("q", exist_ok=True, dedupWindowSeconds=7200)
    assert set(server.paths[1:]) == {"/v1/spools/default/queues/q/losses"}
