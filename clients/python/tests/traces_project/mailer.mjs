// Sends one message, prints the port of its probes, and fails the first attempt at each mail.

import { Client, runWorkers, Worker } from "spoolraft";
import { tracing } from "spoolraft/otel";
import { serveProbes } from "./probes.mjs";
import { reports } from "./reports.mjs";
import { client } from "./traced.mjs";

await client.send("q", "from the mailer");
const worker = new Worker(new Client({ middleware: [tracing(), reports] }), "mails", ({ retries }) => {
  if (retries === 0) throw new RangeError("The mailbox is full.");
});
const server = serveProbes(worker, "127.0.0.1", 0).on("listening", () => console.log(`${server.address().port}`));
await runWorkers(worker);
