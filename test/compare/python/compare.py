"""Compares the Python client with Celery and Dramatiq on Redis. It needs Linux."""

import argparse
import os

from backlog import compare_backlogs
from results import compare_results

COMPARISONS = {"backlog": compare_backlogs, "results": compare_results}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--rows", nargs="+", choices=COMPARISONS, default=list(COMPARISONS))
    parser.add_argument("--jobs", type=int, default=4000, help="of a backlog")
    parser.add_argument("--seconds", type=float, default=3, help="of a measurement of results")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--slots", type=int, default=16)
    parser.add_argument("--fsync", default="always", help="Redis's appendfsync; spoolraft always fsyncs")
    options = parser.parse_args()
    os.environ.update(SPOOLER_KEY="dev", SPOOLER_SPOOL="default", SLOTS=str(options.slots))
    for name in options.rows:
        COMPARISONS[name](options)


main()
