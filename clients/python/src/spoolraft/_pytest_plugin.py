"""The fixture that pytest finds through the package's entry point."""

from collections.abc import Iterator

import pytest

from .testing import Spool


@pytest.fixture
def spool() -> Iterator[Spool]:
    """An empty spool on a real spoolraft server. Every client in this process uses it during the test."""
    with Spool() as own:
        yield own
