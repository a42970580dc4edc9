// Usage: node compare.mjs BINARY [--jobs N] [--rounds N] [--slots N]
//
// Compares the TypeScript worker with BullMQ. Each drains a backlog with an empty handler, from one server that fsyncs
// every change before it responds. The servers keep their data under TMPDIR, which must be on a real disk.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import * as bullmq from "bullmq";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

const number = (value) => ({ type: "string", default: String(value) });
const options = { jobs: number(12_000), rounds: number(3), slots: number(100) };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [jobs, rounds, concurrency] = [values.jobs, values.rounds, values.slots].map(Number);
const warmup = Math.ceil(jobs / 4);
const payload = { text: "x".repeat(100) };

const dir = mkdtempSync(join(tmpdir(), "compare-"));
const servers = [];
process.on("SIGINT", () => process.exit(130));
process.on("exit", () => {
  for (const server of servers) server.kill("SIGKILL");
  rmSync(dir, { recursive: true, maxRetries: 10 });
});

/** Starts a server, and waits until its output matches `ready`. */
function start(command, args, ready) {
  const server = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
  servers.push(server);
  return new Promise((resolve, reject) => {
    let output = "";
    server.on("exit", () => reject(new Error(`${command} exited:\n${output}`)));
    server.stdout.on("data", (piece) => {
      output += piece;
      if (ready.test(output)) resolve({ pid: server.pid, match: ready.exec(output)[0] });
    });
  });
}

async function startSpoolraft() {
  const args = ["dev", "--listen", "127.0.0.1:0", "--data", join(dir, "spoolraft")];
  const { pid, match } = await start(positionals[0], args, /http:\/\/127\.0\.0\.1:\d+(?=.*\n)/);
  const client = new Client({ nodes: match, apiKey: "dev", spool: "default" });
  await client.createQueue("q");
  return {
    pid,
    add: (count) => client.sendBatch("q", Array(count).fill({ payload })),
    left: async () => (await client.getQueue("q")).stats.total,
    work(handler) {
      const worker = new Worker(client, "q", handler, { concurrency });
      void worker.run();
      return () => worker.stop();
    },
  };
}

async function startBullMQ() {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const connection = { host: "127.0.0.1", port: probe.address().port };
  await once(probe.close(), "close");
  const durable = ["--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--save", ""];
  const { pid } = await start(
    "redis-server",
    ["--bind", connection.host, "--port", connection.port, ...durable],
    /Ready to accept/,
  );
  const queue = new bullmq.Queue("q", { connection, defaultJobOptions: { removeOnComplete: true } });
  return {
    pid,
    add: (count) => queue.addBulk(Array(count).fill({ name: "job", data: payload })),
    left: () => queue.getJobCountByTypes("waiting", "active", "failed"),
    work(handler) {
      const worker = new bullmq.Worker("q", handler, { connection, concurrency });
      return () => worker.close();
    },
  };
}

/** Returns the time, and the CPU times of this process and of a server, in microseconds. */
function clocks(pid) {
  const { user, system } = process.cpuUsage();
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ");
  return [1000 * performance.now(), user + system, 10_000 * (Number(stat[13]) + Number(stat[14]))];
}

/** Returns the clocks' microseconds per job, from the end of the warmup until the server has no job left. */
async function measure({ pid, add, left, work }) {
  for (let rest = warmup + jobs; rest > 0; rest -= 1000) await add(Math.min(rest, 1000));
  let handled = 0;
  let before;
  let stop;
  await new Promise((resolve) => {
    stop = work(async ({ data }) => {
      assert(data.text); // Both workers must parse the payload.
      if (++handled === warmup) before = clocks(pid);
      if (handled === warmup + jobs) resolve();
    });
  });
  while ((await left()) > 0);
  const after = clocks(pid);
  await stop();
  assert.equal(handled, warmup + jobs);
  return after.map((time, i) => (time - before[i]) / jobs);
}

const systems = { spoolraft: await startSpoolraft(), BullMQ: await startBullMQ() };
const results = { spoolraft: [], BullMQ: [] };
for (let round = 0; round < rounds; round++) {
  for (const [name, system] of Object.entries(systems)) results[name].push(await measure(system));
}

console.log(`The median of ${rounds} rounds of ${jobs} jobs, with ${concurrency} slots, on Node ${process.version}.\n`);
console.log("| Worker | Jobs per second | Range | Worker CPU per job | Server CPU per job |\n|---|---|---|---|---|");
const [ours, theirs] = Object.entries(results).map(([name, runs]) => {
  const rates = runs.sort((a, b) => b[0] - a[0]).map(([time]) => Math.round(1e6 / time));
  const [, worker, server] = runs[rounds >> 1].map(Math.round);
  console.log(`| ${name} | ${rates[rounds >> 1]} | ${rates[0]} to ${rates.at(-1)} | ${worker} µs | ${server} µs |`);
  return rates[rounds >> 1];
});
console.log(`\nThe ratio is ${(ours / theirs).toFixed(2)}.`);
process.exit();
