"""The handler that doc.go describes, in a Python worker."""

import argparse
import json
import os
import time

import spoolraft


def handle(delivery: spoolraft.Delivery) -> None:
    os.write(1, b"start %s\n" % delivery.payload)
    if os.path.exists("down"):
        raise ConnectionError("the database is down")
    match delivery.text.split()[0]:
        case "poison":
            raise SystemExit("unexpected payload")
        case "fatal":
            time.sleep(0.2)
            os._exit(1)
        case "brief":
            time.sleep(0.5)
        case "invalid":
            raise spoolraft.Permanent("no such customer")
        case "forward":
            patient.send("next", "")
        case "publish":
            patient.ack_and_publish(delivery, "events", spoolraft.Message(delivery.payload))
        case "busy":
            patient.postpone(delivery, delay=3600, reason="the service is busy")
        case "later" if not os.path.exists("go"):
            raise spoolraft.NotNow(3, "the service is busy")
        case "import":
            with open("batch.json") as file:
                patient.send_batch("next", [spoolraft.Message(**item) for item in json.load(file)["items"]])
        case "wait" | "settle":
            if delivery.text == "settle":
                patient.ack(delivery)
            while not os.path.exists("go"):
                delivery.sleep(0.2)
        case "stuck":
            time.sleep(600)
    os.write(1, b"done %s\n" % delivery.payload)


parser = argparse.ArgumentParser()
parser.add_argument("queue")
parser.add_argument("--spool")
parser.add_argument("--concurrency", type=int, default=1)
parser.add_argument("--timeout", type=int)
parser.add_argument("--drain-timeout", type=int, default=30)
parser.add_argument("--lease", type=int)
options = vars(parser.parse_args())
patient = spoolraft.Client(spool=options["spool"], timeout=120)
client = spoolraft.Client(spool=options.pop("spool"), in_order=True)
spoolraft.Worker(client, handler=handle, **options).run()
