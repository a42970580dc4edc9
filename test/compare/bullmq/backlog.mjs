// Compares the TypeScript worker with BullMQ's. Each drains a backlog with an empty handler, from one server.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import * as bullmq from "bullmq";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";
import { newDirectory, start, startRedis } from "./servers.mjs";

const payload = { text: "x".repeat(100) };

async function startSpoolraft(binary, concurrency) {
  const args = ["dev", "--listen", "127.0.0.1:0", "--data", newDirectory()];
  const { pid, match } = await start(binary, args, /http:\/\/127\.0\.0\.1:\d+(?=.*\n)/);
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

async function startBullMQ(concurrency) {
  const { pid, connection } = await startRedis();
  const queue = new bullmq.Queue("q", { connection, defaultJobOptions: { removeOnComplete: true } });
  return {
    pid,
    close: () => queue.close(),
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
async function measure({ pid, add, left, work }, jobs) {
  const warmup = Math.ceil(jobs / 4);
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

export async function compareBacklogs({ binary, jobs, rounds, concurrency }) {
  const systems = { spoolraft: await startSpoolraft(binary, concurrency), BullMQ: await startBullMQ(concurrency) };
  const results = { spoolraft: [], BullMQ: [] };
  for (let round = 0; round < rounds; round++) {
    for (const [name, system] of Object.entries(systems)) results[name].push(await measure(system, jobs));
  }
  await systems.BullMQ.close();

  console.log(
    `The median of ${rounds} rounds of ${jobs} jobs, with ${concurrency} slots, on Node ${process.version}.\n`,
  );
  console.log("| Worker | Jobs per second | Range | Worker CPU per job | Server CPU per job |\n|---|---|---|---|---|");
  const [ours, theirs] = Object.entries(results).map(([name, runs]) => {
    const rates = runs.sort((a, b) => b[0] - a[0]).map(([time]) => Math.round(1e6 / time));
    const [, worker, server] = runs[rounds >> 1].map(Math.round);
    console.log(`| ${name} | ${rates[rounds >> 1]} | ${rates[0]} to ${rates.at(-1)} | ${worker} µs | ${server} µs |`);
    return rates[rounds >> 1];
  });
  console.log(`\nThe ratio is ${(ours / theirs).toFixed(2)}.\n`);
}
