"""The documented ways to install the package."""

import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT, Spool

PIP = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]

PROGRAM = """
import importlib.metadata, importlib.resources, sys
sys.path.insert(0, sys.argv[1])
import spoolraft
assert importlib.resources.files(spoolraft).joinpath("py.typed").is_file()
assert spoolraft.__version__ == importlib.metadata.version("spoolraft")
spoolraft.Client(sys.argv[2], "test", spool=sys.argv[3]).send("q", "installed")
"""


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_install(spool: Spool, tmp_path: Path, source: str) -> None:
    requirement = f"git+{ROOT.as_uri()}#subdirectory=clients/python"  # the latest commit
    if source == "wheel":
        subprocess.run([*PIP, "wheel", "--no-deps", "--wheel-dir", tmp_path, ROOT / "clients/python"], check=True)
        [requirement] = map(str, tmp_path.glob("spoolraft-*-py3-none-any.whl"))
    target = tmp_path / "site"
    subprocess.run([*PIP, "install", "--target", target, requirement], check=True)
    # -I and -S hide this environment, so the package and its dependency must both come from the installation.
    subprocess.run([sys.executable, "-I", "-S", "-c", PROGRAM, target, spool.nodes[0], spool.name], check=True)
    assert spool.receive().text == "installed"
    assert [f.read_text() for f in target.glob("spoolraft-*/licenses/LICENSE")] == [(ROOT / "LICENSE").read_text()]
