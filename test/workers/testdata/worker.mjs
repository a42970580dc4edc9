// The handler that doc.go describes, in a TypeScript worker.

import { existsSync, readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Client, NotNowError, PermanentError, runWorkers, Worker } from "spoolraft";

const print = (line) => new Promise((resolve) => process.stdout.write(`${line}\n`, resolve));

async function handle(delivery) {
  const { text, signal } = delivery;
  await print(`start ${text}`);
  if (existsSync("down")) throw new Error("the database is down");
  switch (text.split(" ")[0]) {
    case "poison":
      throw "unexpected payload";
    case "fatal":
      await setTimeout(200);
      return process.exit(1);
    case "brief":
      await setTimeout(500);
      break;
    case "invalid":
      throw new PermanentError("no such customer");
    case "later":
      if (!existsSync("go")) throw new NotNowError(3000, "the service is busy");
      break;
    case "forward":
      await patient.send("next", "");
      break;
    case "publish":
      await patient.ackAndPublish(delivery, "events", text);
      break;
    case "busy":
      await patient.postpone(delivery, { delayMs: 3600_000, reason: "the service is busy" });
      break;
    case "import":
      await patient.sendBatch("next", JSON.parse(readFileSync("batch.json")).items);
      break;
    case "settle":
    case "wait":
      if (text === "settle") await patient.ack(delivery);
      while (!existsSync("go")) await setTimeout(200, undefined, { signal });
      break;
    case "stuck":
      await new Promise(() => {});
  }
  await print(`done ${text}`);
}

const flags = ["spool", "concurrency", "timeout", "drain-timeout", "lease"];
const options = Object.fromEntries(flags.map((flag) => [flag, { type: "string" }]));
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const ms = (flag) => values[flag] && 1000 * values[flag];
const patient = new Client({ spool: values.spool, timeoutMs: 120_000 });
await runWorkers(
  new Worker(new Client({ spool: values.spool, inOrder: true }), positionals[0], handle, {
    concurrency: Number(values.concurrency ?? 1),
    timeoutMs: ms("timeout"),
    drainTimeoutMs: ms("drain-timeout"),
    leaseMs: ms("lease"),
  }),
);
