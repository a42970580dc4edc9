"""Calls and environments in which something would otherwise be ignored or lost."""

import pytest
from conftest import Spool

import spoolraft

RIGHT = {"SPOOLER_API": "http://unused.invalid", "SPOOLER_KEY": "k", "SPOOLER_SPOOL": "s"}


def typos(name: str) -> list[str]:
    found = {name.replace("SPOOLER", "SPOOLRAFT"), name.lower()}
    for i, here in enumerate(name):
        before, after = name[:i], name[i + 1 :]
        found |= {
            before + after,
            before + here * 2 + after,
            before + "Z" + after,
            before + after[:1] + here + after[1:],
        }
    return sorted(found - {name})


@pytest.mark.parametrize("name", RIGHT)
def test_every_near_miss_of_a_variable_is_refused(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for other, value in RIGHT.items():
        monkeypatch.setenv(other, value)
    monkeypatch.delenv(name)
    for typed in typos(name):
        with monkeypatch.context() as environment:
            environment.setenv(typed, RIGHT[name])
            with pytest.raises(ValueError, match=f"{typed} would be ignored: rename it to {name}"):
                spoolraft.Client()
            spoolraft.Client(RIGHT["SPOOLER_API"], "k", spool="s").close()


def test_the_variables_of_a_node_are_no_mistakes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SPOOLER_KEY", raising=False)
    monkeypatch.setenv("SPOOLRAFT_KEYS", "/etc/spoolraft/keys")
    with pytest.raises(ValueError, match="no API key"):
        spoolraft.Client(RIGHT["SPOOLER_API"])


def test_an_edit_loses_nothing_unasked(spool: Spool) -> None:
    client = spool.client
    client.create_queue("kept", dedupWindowSeconds=60)
    client.create_topic("t")
    client.subscribe("t", "q", filter={"a": [1]}, sns_envelope=True)
    client.subscribe("t", "q", sns_envelope=True, remove_filter=True)
    client.put_schedule("s", "plan 7", cron="@yearly", queue="q")
    for edit in (
        lambda asked: client.update_queue("kept", dedupWindowSeconds=61, force=asked),
        lambda asked: client.update_topic("t", dedupWindowSeconds=61, force=asked),
        lambda asked: client.subscribe("t", "q", replace=asked),
        lambda asked: client.put_schedule("s", cron="@monthly", queue="q", replace=asked),
    ):
        with pytest.raises(spoolraft.Refused) as refusal:
            edit(False)
        assert refusal.value.kind == "would_lose"
        edit(True)


def test_an_explicit_empty_value_is_no_omission(spool: Spool) -> None:
    client = spool.client
    client.create_topic("t")
    client.subscribe("t", "q", sns_envelope=True, unordered=True)
    assert not client.subscribe("t", "q", sns_envelope=False, unordered=False)["unordered"]
    client.put_schedule("s", cron="@yearly", queue="q", priority=2, delay=1.5, attributes={"a": "b"})
    changed = client.put_schedule("s", cron="@yearly", queue="q", priority=0, delay=0, attributes={})
    assert not {"priority", "delaySeconds", "attributes"} & changed.keys()


def test_a_batch_of_strings_says_what_it_needs(spool: Spool) -> None:
    with pytest.raises(TypeError, match=r"Message\(payload\), not str"):
        spool.client.send_batch("q", ["a", "b"])
