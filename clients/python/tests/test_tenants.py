"""The outbox with django-tenants on PostgreSQL, through outages and an upgrade from 0.8.0."""

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest
from conftest import ROOT, unpack_release

from spoolraft.testing import Spool

pytestmark = pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: starts Django often")


def test_every_tenants_task_runs(
    binary: Path, db: psycopg.Connection, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def manage(outbox_in: str, *arguments: str, checkout: Path = ROOT, status: int = 0) -> str:
        env = {**os.environ, "OUTBOX_IN": outbox_in, "PYTHONPATH": str(checkout / "clients/python/src")}
        command = [sys.executable, "-B", "-m", "django", *arguments, "--settings", "settings"]
        run = subprocess.run(
            command, cwd=Path(__file__).with_name("tenants_project"), env=env, text=True, capture_output=True
        )
        assert run.returncode == status, run.stderr
        return run.stdout + run.stderr

    def enqueue(outbox_in: str, *tasks: tuple[str, str], checkout: Path = ROOT) -> None:
        source = f"from customers.models import *\nfor pair in {tasks}: enqueue_as(*pair)"
        with socket.socket() as refusing, monkeypatch.context() as outage:
            refusing.bind(("127.0.0.1", 0))
            outage.setenv("SPOOLER_API", f"http://127.0.0.1:{refusing.getsockname()[1]}")
            manage(outbox_in, "shell", "-c", source, checkout=checkout)

    def work(checkout: Path) -> list[str]:
        return sorted(re.findall(r"^ran (.*)", manage("shared", "spoolraft_work", "--batch", checkout=checkout), re.M))

    monkeypatch.setenv("SPOOLRAFT_BINARY", str(binary))
    unpack_release("a6e5315b", tmp_path)
    with Spool():
        manage("tenant", "migrate_schemas", "--shared", "--run-syncdb", checkout=tmp_path)
        for advice in re.findall(r'"(migrate_schemas .*?)"', manage("tenant", "check", status=1)):
            manage("shared tenant", *advice.split())
        enqueue("shared tenant", ("acme", "stranded by 0.8.0"), checkout=tmp_path)
        enqueue("shared", ("acme", "beside an old table"), ("globex", "of a new tenant"))
        assert work(tmp_path) == ["beside an old table", "of a new tenant"]
        enqueue("shared", ("public", "left by 0.8.0"), checkout=tmp_path)
        assert work(ROOT) == ["left by 0.8.0", "stranded by 0.8.0"]


def test_aliases_with_their_own_schemas_can_migrate(db: psycopg.Connection, tmp_path: Path) -> None:
    db.execute("CREATE SCHEMA first; CREATE SCHEMA second")
    shared = {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname, "ATOMIC_REQUESTS": True}
    databases = {
        alias: {**shared, "OPTIONS": {"options": f"-c search_path={schema}"}}
        for alias, schema in (("default", "first"), ("other", "second"))
    }
    tasks = {"default": {"BACKEND": "spoolraft.django.Backend", "OPTIONS": {"OUTBOX": True}}}
    (tmp_path / "settings.py").write_text(
        f"DATABASES = {databases}\nTASKS = {tasks}\nINSTALLED_APPS = ['django_tasks', 'spoolraft.django']"
    )
    for arguments in (["migrate"], ["migrate", "--database=other"], ["check"]):
        command = [sys.executable, "-B", "-m", "django", *arguments, "--settings", "settings"]
        env = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python/src")}
        subprocess.run(command, cwd=tmp_path, env=env, check=True)
    db.execute("DROP SCHEMA first, second CASCADE")
