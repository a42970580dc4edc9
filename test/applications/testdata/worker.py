"""Charges orders, with the handler of the inbox guide or without an inbox, and fails at chosen orders.

Usage: worker.py inbox|plain DIRECTORY PERIOD

Each fault strikes one order in PERIOD, once. It leaves a file in DIRECTORY, which the test counts.
"""

import os
import signal
import sys
import threading
from pathlib import Path

import billing
import psycopg

import spoolraft

handler, faults, period = sys.argv[1], Path(sys.argv[2]), int(sys.argv[3])
local = threading.local()


def strikes(fault: str, order: str, percent: int) -> bool:
    """Reports whether the fault is due. It strikes the order that lies at this percentage of each period."""
    if int(order) % period != period * percent // 100:
        return False
    try:
        (faults / f"{fault}.{order}").touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


class Dying(psycopg.Cursor):
    """Kills the process between a charge and its commit."""

    def execute(self, query: str, params: list[str], **options: object) -> Dying:
        super().execute(query, params, **options)
        if "INTO charges" in query and strikes("kill-before-commit", params[0], 20):
            os.kill(os.getpid(), signal.SIGKILL)
        return self


def charge_without_inbox(db: psycopg.Connection, order: spoolraft.Delivery) -> None:
    with db.transaction():
        db.execute("INSERT INTO charges (order_id) VALUES (%s)", [order.text])


def handle(order: spoolraft.Delivery) -> None:
    if not hasattr(local, "db"):
        local.db = psycopg.connect(autocommit=True, cursor_factory=Dying)
    if strikes("fail-before-commit", order.text, 40):
        raise spoolraft.Permanent("failed before the charge")
    {"inbox": billing.charge, "plain": charge_without_inbox}[handler](local.db, order)
    if strikes("kill-after-commit", order.text, 60):
        os.kill(os.getpid(), signal.SIGKILL)
    if strikes("fail-after-commit", order.text, 80) or strikes("fail-after-redrive", order.text, 80):
        raise spoolraft.Permanent("failed after the charge")


spoolraft.Worker(spoolraft.Client(), "orders", handle, concurrency=8).run()
