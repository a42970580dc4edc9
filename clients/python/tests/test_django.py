"""Runs the tests of django_project with the backport. "make test-django" runs them with Django 6."""

import os
import subprocess
import sys
from pathlib import Path

from conftest import ROOT

SOURCE = str(ROOT / "clients/python/src")


def test_the_task_backend(binary: Path) -> None:
    env = {**os.environ, "PYTHONPATH": SOURCE, "SPOOLRAFT_BINARY": str(binary), "DJANGO_SETTINGS_MODULE": "settings"}
    project = Path(__file__).with_name("django_project")
    subprocess.run([sys.executable, "-B", "-m", "django", "test", "shop.tests"], cwd=project, env=env, check=True)
