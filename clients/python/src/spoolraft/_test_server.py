"""Finds and starts the server that all tests of a process share."""

import atexit
import contextlib
import functools
import importlib.metadata
import os
import shutil
import subprocess
import tempfile


def find_binary() -> str:
    if chosen := os.environ.get("SPOOLRAFT_BINARY"):
        return chosen
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        for file in importlib.metadata.files("spoolraft-server") or ():
            if file.name == "spoolraft" and os.path.isfile(file.locate()):
                return str(file.locate())
    if found := shutil.which("spoolraft"):
        return found
    raise RuntimeError("The spoolraft server was not found. Install its wheel, or set SPOOLRAFT_BINARY.")


@functools.cache
def server_url() -> str:
    """Starts the server. If this process is killed, the end of the server's standard input stops it."""
    binary = find_binary()
    with tempfile.TemporaryFile() as log:
        server = subprocess.Popen(
            [binary, "dev", "--listen", "127.0.0.1:0"],
            env={**os.environ, "SPOOLRAFT_DEV_FIXTURE": "1"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
            start_new_session=True,  # Ctrl-C must leave it running for the test's cleanup
        )
        assert server.stdout
        line: str = server.stdout.readline().decode(errors="replace").strip()
        if line.startswith("http://"):
            atexit.register(_stop, server, os.getpid())
            return line
        _stop(server, os.getpid())
        log.seek(0)
        raise RuntimeError(f"{binary} did not start: {log.read().decode(errors='replace')}")


def _stop(server: subprocess.Popen[bytes], owner: int) -> None:
    if os.getpid() == owner:  # a forked child inherits the exit handlers
        with server:
            server.terminate()
