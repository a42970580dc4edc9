"""The outbox with django-tenants on PostgreSQL, through outages and with rows in a tenant's schema."""

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest
from conftest import ROOT

from spoolraft.testing import Spool

pytestmark = pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: starts Django often")


def test_every_tenants_task_runs(binary: Path, db: psycopg.Connection, monkeypatch: pytest.MonkeyPatch) -> None:
    def manage(outbox_in: str, *arguments: str, status: int = 0) -> str:
        env = {**os.environ, "OUTBOX_IN": outbox_in, "PYTHONPATH": str(ROOT / "clients/python/src")}
        command = [sys.executable, "-B", "-m", "django", *arguments, "--settings", "settings"]
        run = subprocess.run(
            command, cwd=Path(__file__).with_name("tenants_project"), env=env, text=True, capture_output=True
        )
        assert run.returncode == status, run.stderr
        return run.stdout + run.stderr

    def enqueue(outbox_in: str, *tasks: tuple[str, str]) -> None:
        source = f"from customers.models import *\nfor pair in {tasks}: enqueue_as(*pair)"
        with socket.socket() as refusing, monkeypatch.context() as outage:
            refusing.bind(("127.0.0.1", 0))
            outage.setenv("SPOOLER_API", f"http://127.0.0.1:{refusing.getsockname()[1]}")
            manage(outbox_in, "shell", "-c", source)

    monkeypatch.setenv("SPOOLRAFT_BINARY", str(binary))
    with Spool():
        manage("tenant", "migrate_schemas", "--shared", "--run-syncdb", "--skip-checks")
        for advice in re.findall(r'"(migrate_schemas .*?)"', manage("tenant", "check", status=1)):
            manage("shared tenant", *advice.split())
        enqueue("shared tenant", ("acme", "in a tenant's table"), ("public", "without a spool"))
        db.execute("UPDATE public.spoolraft_outbox SET task = split_part(task, ' for spool ', 1)")
        moved = db.execute(
            "WITH moved AS (DELETE FROM public.spoolraft_outbox WHERE payload LIKE '%tenant''s table%' RETURNING *) "
            "INSERT INTO acme.spoolraft_outbox SELECT * FROM moved"
        )
        assert moved.rowcount == 1
        enqueue("shared", ("acme", "beside that table"), ("globex", "of a new tenant"))
        ran = re.findall(r"^ran (.*)", manage("shared", "spoolraft_work", "--batch"), re.M)
        assert sorted(ran) == ["beside that table", "in a tenant's table", "of a new tenant", "without a spool"]


def test_aliases_with_their_own_schemas_can_migrate(db: psycopg.Connection, tmp_path: Path) -> None:
    db.execute("CREATE SCHEMA first; CREATE SCHEMA second")
    shared = {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname, "ATOMIC_REQUESTS": True}
    databases = {
        alias: {**shared, "OPTIONS": {"options": f"-c search_path={schema}"}}
        for alias, schema in (("default", "first"), ("other", "second"))
    }
    tasks = {"default": {"BACKEND": "spoolraft.django.Backend"}}
    (tmp_path / "settings.py").write_text(
        f"DATABASES = {databases}\nTASKS = {tasks}\nINSTALLED_APPS = ['django_tasks', 'spoolraft.django']"
    )
    for arguments in (["migrate"], ["migrate", "--database=other"], ["check"]):
        command = [sys.executable, "-B", "-m", "django", *arguments, "--settings", "settings"]
        env = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python/src")}
        subprocess.run(command, cwd=tmp_path, env=env, check=True)
    db.execute("DROP SCHEMA first, second CASCADE")
