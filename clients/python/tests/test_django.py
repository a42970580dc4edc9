"""Runs the tests of django_project with the backport. "make test-django" runs them with Django 6, on more databases."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import ROOT, need, until

SOURCE = str(ROOT / "clients/python/src")
ENGINES = ["postgresql", *(["sqlite3", "mysql"] if os.environ.get("TEST_TIER") == "nightly" else [])]


def run_tests(binary: Path, module: str, **variables: str) -> None:
    env = {**os.environ, "PYTHONPATH": SOURCE, "SPOOLRAFT_BINARY": str(binary), **variables}
    project = Path(__file__).with_name("django_project")
    subprocess.run([sys.executable, "-B", "-m", "django", "test", module], cwd=project, env=env, check=True)


@pytest.fixture
def mariadb() -> Iterator[str]:
    """Returns the server's socket. The server opens no port, and has no accounts."""
    with tempfile.TemporaryDirectory() as work:
        socket = Path(work, "socket")
        command = [need("mariadbd"), "--no-defaults", f"--datadir={work}", f"--socket={socket}", "--user=root"]
        with subprocess.Popen([*command, "--skip-networking", "--skip-grant-tables"]) as server:
            try:
                until(lambda: socket.exists() or server.poll() is not None)
                yield str(socket)
            finally:
                server.kill()


def test_the_task_backend(binary: Path) -> None:
    run_tests(binary, "shop.tests", DJANGO_SETTINGS_MODULE="settings")


@pytest.mark.parametrize("engine", ENGINES)
def test_the_outbox(binary: Path, engine: str, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    if engine == "postgresql":
        database = {"NAME": "shop", "HOST": request.getfixturevalue("postgres"), "PORT": 5432, "USER": "postgres"}
    elif engine == "mysql":
        database = {"NAME": "shop", "HOST": request.getfixturevalue("mariadb")}
    else:
        database = {"NAME": str(tmp_path / "shop"), "OPTIONS": {"timeout": 60}}
    settings = json.dumps({**database, "ENGINE": f"django.db.backends.{engine}"})
    run_tests(binary, "shop.outbox_tests", DJANGO_SETTINGS_MODULE="outbox_settings", DATABASE=settings)
