"""Programs written against the latest release keep working."""

import os
import subprocess
import sys
from pathlib import Path

import griffe
from conftest import RELEASES, ROOT, unpack_release

LATEST = list(RELEASES)[-1]


def load(checkout: Path) -> griffe.Object | griffe.Alias:
    return griffe.load("spoolraft", search_paths=[checkout / "clients/python/src"], resolve_aliases=True)


def test_public_names_and_signatures_are_kept(tmp_path: Path) -> None:
    unpack_release(LATEST, tmp_path)
    found = {
        f"python: {change.obj.path}({getattr(change.old_value, 'name', '')}): {change.kind.value}"
        for change in griffe.find_breaking_changes(load(tmp_path), load(ROOT))
        if change.kind is not griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE  # This kind compares source text.
    }
    lines = (ROOT / "test/support/releases/breaks.txt").read_text().splitlines()
    listed = {line for line in lines if line.startswith("python: ")}
    assert found == listed, "test/support/releases/breaks.txt must list exactly the deliberate breaks"


DUMP = """
import pickle, sys
from spoolraft import BatchError, Delivery, Message, Refused, Sent
error = BatchError("No.", [Sent("1-2", True), Refused("No.")])
pickle.dump([Sent("1-1", False), error, Message("x"), Delivery("1-3", b"", "")], sys.stdout.buffer)
"""
LOAD = """
import pickle, sys
sent, error, message, delivery = pickle.load(sys.stdin.buffer)
print(sent.id, error.results[0].id, message.payload, delivery.id)
"""


def test_pickles_pass_between_this_package_and_the_last_release(tmp_path: Path) -> None:
    def run(checkout: Path, program: str, data: bytes = b"") -> bytes:
        env = {**os.environ, "PYTHONPATH": str(checkout / "clients/python/src")}
        return subprocess.check_output([sys.executable, "-B", "-c", program], env=env, input=data)

    unpack_release(LATEST, tmp_path)
    for writer, reader in (ROOT, tmp_path), (tmp_path, ROOT):
        assert run(reader, LOAD, run(writer, DUMP)).split() == [b"1-1", b"1-2", b"x", b"1-3"]


TYPED_TEST = """
from spoolraft import Delivery
from spoolraft.testing import Spool

def mails(spool: Spool) -> list[Delivery]:
    return spool.sent("mails")
"""


def test_a_typed_test_of_a_release_still_passes_its_type_check(tmp_path: Path) -> None:
    env = {**os.environ, "MYPYPATH": str(ROOT / "clients/python/src")}
    command = [sys.executable, "-m", "mypy", "--follow-imports=silent", "-c", TYPED_TEST]
    subprocess.run(command, cwd=tmp_path, env=env, check=True)
