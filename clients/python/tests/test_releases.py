"""Programs written against a released package keep working."""

from pathlib import Path

import griffe
import pytest
from conftest import RELEASES, ROOT, unpack_release

# The changes that a later release has already made: the spool defaults to SPOOLER_SPOOL, and self is positional.
ACCEPTED = {
    "7edd4ac": {
        "Client.__init__(spool): Parameter default was changed",
        "Client.create_queue(self): Parameter kind was changed",
        "Client.update_queue(self): Parameter kind was changed",
    }
}


def load(checkout: Path) -> griffe.Object | griffe.Alias:
    return griffe.load("spoolraft", search_paths=[checkout / "clients/python/src"], resolve_aliases=True)


@pytest.mark.parametrize("release", list(RELEASES)[2:])  # The first two releases had no Python package.
def test_public_names_and_signatures_are_kept(release: str, tmp_path: Path) -> None:
    unpack_release(release, tmp_path)
    breaks = {
        f"{change.obj.path.split('.', 2)[-1]}({getattr(change.old_value, 'name', '')}): {change.kind.value}"
        for change in griffe.find_breaking_changes(load(tmp_path), load(ROOT))
        if change.kind is not griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE  # This kind compares source text.
    }
    assert breaks == ACCEPTED.get(release, set())
