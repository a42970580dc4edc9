"""Prints the payloads of a queue."""

import sys

from spoolraft import Client, Worker

Worker(Client(), sys.argv[1], lambda job: print(job.text, flush=True), concurrency=1).run()
