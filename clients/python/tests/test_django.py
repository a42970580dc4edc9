"""Runs the tests of django_project with Django's task API. "make test-django" adds the backport and more databases."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest
from conftest import ROOT, Spool, need, unpack_release, until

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


class Project:
    """A project that has no option for the backend."""

    def __init__(self, path: Path, spool: Spool, *, has_database: bool = True, has_app: bool = True) -> None:
        self._path = path
        self._env = {**os.environ, **spool.variables, "PYTHONPATH": SOURCE, "DJANGO_SETTINGS_MODULE": "settings"}
        databases = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}} if has_database else {}
        apps = ["django_tasks", "spoolraft.django"] if has_app else ["django_tasks"]
        tasks = {"default": {"BACKEND": "spoolraft.django.Backend"}}
        (path / "settings.py").write_text(f"DATABASES = {databases}\nINSTALLED_APPS = {apps}\nTASKS = {tasks}")
        (path / "shop.py").write_text("from django_tasks import task\n@task()\ndef bill(): print('billed')")

    def manage(self, *arguments: str, status: int = 0) -> str:
        command = [sys.executable, "-B", "-m", "django", *arguments]
        run = subprocess.run(command, cwd=self._path, env=self._env, text=True, capture_output=True)
        assert run.returncode == status, run.stderr
        return run.stdout + run.stderr

    def enqueue(self) -> None:
        self.manage("shell", "-c", "import shop; shop.bill.enqueue()")

    def in_transaction(self, statement: str, *, status: int = 0) -> str:
        code = f"from django.db import transaction\nglobal os\nimport os, shop\nwith transaction.atomic(): {statement}"
        return self.manage("shell", "-c", code, status=status)


def test_a_committed_task_survives_a_crash_by_default(spool: Spool, tmp_path: Path) -> None:
    project = Project(tmp_path, spool)
    assert "manage.py migrate" in project.manage("check")
    assert "manage.py migrate" in project.in_transaction("shop.bill.enqueue()", status=1)
    project.manage("migrate")
    assert "no issues" in project.manage("check")
    project.in_transaction("transaction.on_commit(lambda: os._exit(9)); shop.bill.enqueue()", status=9)
    assert project.manage("spoolraft_work", "--batch").count("billed") == 1


RELEASE_WITH_RESULT_QUEUE = "b7bcae96"  # 0.11.0
SETTINGS_WITH_RESULTS = """
from datetime import timedelta
OPTIONS = {"KEEP_RESULTS": timedelta(days=1), "RETRIES": 1, "OUTBOX": False}
TASKS = {"default": {"BACKEND": "spoolraft.django.Backend", "OPTIONS": OPTIONS}}
"""
UPGRADE_STEP = """
import django, json, sys
django.setup()
import shop, spoolraft
from django.tasks import default_task_backend as backend

def run(*args):
    id = shop.bill.enqueue(*args).id
    attempt()
    return id

def attempt():
    job = backend.client.receive("default")
    try:
        backend.handle(job)
    except spoolraft.Permanent:
        backend.client.fail(job)
    except OSError:
        backend.client.nack(job, delay=0)

def show(id):
    result = backend.get_result(id)
    return [result.status, result._return_value, [error.traceback.splitlines()[-1] for error in result.errors]]

backend.create_queues()
print(json.dumps(eval(sys.argv[1])))
"""
FLAKY_TASK = """
from django.tasks import task

@task(takes_context=True)
def bill(context, failures):
    if context.attempt <= failures:
        raise OSError(context.attempt)
    return context.attempt
"""


@pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: starts many processes")
def test_results_survive_a_rolling_upgrade_from_the_queue_of_results(spool: Spool, tmp_path: Path) -> None:
    def step(source: str, expression: str) -> Any:
        env = {**os.environ, **spool.variables, "PYTHONPATH": source, "DJANGO_SETTINGS_MODULE": "settings"}
        command = [sys.executable, "-B", "-c", UPGRADE_STEP, expression]
        return json.loads(subprocess.check_output(command, cwd=project, env=env))

    project = tmp_path / "project"
    project.mkdir()
    (project / "settings.py").write_text(SETTINGS_WITH_RESULTS)
    (project / "shop.py").write_text(FLAKY_TASK)
    unpack_release(RELEASE_WITH_RESULT_QUEUE, tmp_path)
    old = str(tmp_path / "clients/python/src")

    done, failed, _, begun = step(old, "[run(0), run(2), attempt(), run(1)]")
    step(SOURCE, "attempt()")
    done_during_upgrade = step(old, "run(0)")
    assert spool.stats("tasks-results")["total"] == 4
    assert step(SOURCE, f"[show(id) for id in {[done, failed, begun, done_during_upgrade]}]") == [
        ["SUCCESSFUL", 1, []],
        ["FAILED", None, ["OSError: 1", "OSError: 2"]],
        ["SUCCESSFUL", 2, ["OSError: 1"]],
        ["SUCCESSFUL", 1, []],
    ]


CONCURRENT_REQUESTS = """
from concurrent.futures import ThreadPoolExecutor

def view(_):
    import shop
    from django.db import connection, transaction
    with transaction.atomic():
        connection.introspection.table_names()
        shop.bill.enqueue()

list(ThreadPoolExecutor(4).map(view, range(40)))
"""


def test_concurrent_requests_enqueue_with_the_default_settings_of_sqlite(spool: Spool, tmp_path: Path) -> None:
    project = Project(tmp_path, spool)
    project.manage("migrate")
    project.manage("shell", "-c", CONCURRENT_REQUESTS)
    project.manage("spoolraft_outbox", "--send")
    assert spool.stats("default")["total"] == 40


def test_a_project_without_a_database_sends_at_once(spool: Spool, tmp_path: Path) -> None:
    project = Project(tmp_path, spool, has_database=False)
    assert "no issues" in project.manage("check")
    project.enqueue()
    assert project.manage("spoolraft_work", "--batch").count("billed") == 1


@pytest.mark.parametrize("has_app", [True, False])
def test_a_missing_outbox_loses_no_task_after_a_commit(spool: Spool, tmp_path: Path, has_app: bool) -> None:
    Project(tmp_path, spool, has_app=has_app).in_transaction("transaction.on_commit(shop.bill.enqueue)")
    repaired = Project(tmp_path, spool)
    repaired.manage("migrate")
    assert repaired.manage("spoolraft_work", "--batch").count("billed") == 1


def test_a_project_without_the_app_commits_no_task(spool: Spool, tmp_path: Path) -> None:
    project = Project(tmp_path, spool, has_app=False)
    assert "INSTALLED_APPS" in project.manage("check", status=1)
    assert "INSTALLED_APPS" in project.in_transaction("shop.bill.enqueue()", status=1)


UNMIGRATED_SHOP = """
import django, django.conf
django.conf.settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}},
    INSTALLED_APPS=["spoolraft.django"],
    TASKS={"default": {"BACKEND": "spoolraft.django.Backend"}},
)
django.setup()
import atexit, multiprocessing, os
from django.core.management import call_command
from django.db import connection
from django.tasks import task
from spoolraft.django._outbox import store

store.COURIER_TRIES_FOR = store.REQUEST_TRIES_FOR = 60  # the machine may be busy

@task
def bill():
    pass

def enqueue():
    for _ in range(10):
        bill.enqueue()
    connection.close()
"""
SHOP = UNMIGRATED_SHOP + "call_command('migrate', verbosity=0)\n"
ENDINGS = {
    "exit": "enqueue(); enqueue()",
    "exit handler": "atexit.register(enqueue); enqueue()",
    "fork": "enqueue(); os.wait() if os.fork() else enqueue()",
    "multiprocessing": "enqueue(); multiprocessing.get_context('fork').Process(target=enqueue).start()",
    "gevent": "gevent.joinall([gevent.spawn(enqueue), gevent.spawn(enqueue)], raise_error=True)",
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_process_sends_its_tasks_before_it_ends(spool: Spool, db: psycopg.Connection, ending: str) -> None:
    patches = "import gevent.monkey; gevent.monkey.patch_all()" if ending == "gevent" else ""
    with spool.program(patches + SHOP + ENDINGS[ending]) as program:
        assert program.wait(120) == 0
    assert (spool.stats("default")["total"], db.execute("SELECT id FROM spoolraft_outbox").fetchall()) == (20, [])


FORK_DURING_A_BATCH = """
import threading
from spoolraft.django._outbox import forks

library_lock, carrying, forked = threading.Lock(), threading.Event(), threading.Event()
carry = store._carry

def carry_slowly(tasks):
    with library_lock:
        carrying.set()
        forked.wait({batch_takes})
        carry(tasks)

store._carry, forks.AWAITED_FOR = carry_slowly, {awaited_for}
bill.enqueue()
connection.close()
carrying.wait()
is_parent = os.fork()
forked.set()
"""


def test_a_child_inherits_no_lock_from_a_batch(spool: Spool, db: psycopg.Connection) -> None:
    fork = FORK_DURING_A_BATCH.format(batch_takes=1, awaited_for=60)
    with spool.program(SHOP + fork + "os.wait() if is_parent else enqueue()") as program:
        assert program.wait(120) == 0
    assert (spool.stats("default")["total"], db.execute("SELECT id FROM spoolraft_outbox").fetchall()) == (11, [])


def test_a_fork_does_not_outwait_a_hanging_batch(spool: Spool, db: psycopg.Connection) -> None:
    fork = FORK_DURING_A_BATCH.format(batch_takes=None, awaited_for=0.1)
    with spool.program(SHOP + fork + "os.wait() if is_parent else os._exit(0)") as program:
        assert program.wait(120) == 0
    assert spool.stats("default")["total"] == 1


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
