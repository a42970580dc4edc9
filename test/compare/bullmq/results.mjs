// Compares the time from a send to its result, on three nodes of spoolraft and on BullMQ with one Redis. This process
// has the callers, and each system has one worker process.

import assert from "node:assert/strict";
import { join } from "node:path";
import * as bullmq from "bullmq";
import { Client } from "../../../clients/typescript/dist/index.js";
import { start, startCluster, startRedis } from "./servers.mjs";

const CALLERS = 64;
const text = "x".repeat(100);
let lastNumber = 0;

function startWorker(options) {
  return start(process.execPath, [join(import.meta.dirname, "results-worker.mjs"), JSON.stringify(options)], /started/);
}

async function startSpoolraft(binary, concurrency) {
  const config = { nodes: await startCluster(binary), apiKey: "dev", spool: "default" };
  const client = new Client(config);
  await client.createQueue("q", { resultRetentionSeconds: 3600 }, { existOk: true });
  await startWorker({ config, concurrency });
  return { call: async (payload) => (await client.sendAndWait("q", payload)).data };
}

async function startBullMQ(concurrency) {
  const { connection } = await startRedis();
  const queue = new bullmq.Queue("q", { connection }).setMaxListeners(0); // Each wait adds a listener.
  const events = new bullmq.QueueEvents("q", { connection });
  await events.waitUntilReady();
  await startWorker({ connection, concurrency });
  return {
    call: async (payload) => (await queue.add("job", payload)).waitUntilFinished(events),
    close: () => Promise.all([queue.close(), events.close()]),
  };
}

const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.floor(share * values.length)];
const median = (values) => quantile(values, 0.5);

/** Lets each caller make one call at a time, and returns their rate and milliseconds. */
async function load(call, callers, seconds) {
  const times = [];
  const began = performance.now();
  const caller = async () => {
    while (performance.now() - began < 1000 * seconds) {
      const number = ++lastNumber;
      const sent = performance.now();
      const { doubled } = await call({ number, text });
      times.push(performance.now() - sent);
      assert.equal(doubled, 2 * number);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { rate: (1000 * times.length) / (performance.now() - began), p50: median(times), p99: quantile(times, 0.99) };
}

function spread(values, digits) {
  const [middle, least, most] = [median(values), Math.min(...values), Math.max(...values)].map((v) =>
    v.toFixed(digits),
  );
  return `${middle} (${least} to ${most})`;
}

export async function compareResults({ binary, seconds, rounds, concurrency }) {
  const systems = { spoolraft: await startSpoolraft(binary, concurrency), BullMQ: await startBullMQ(concurrency) };
  const results = { spoolraft: [], BullMQ: [] };
  const turns = Object.entries(systems);
  for (const [, { call }] of turns) await load(call, CALLERS, 2 * seconds); // Node compiles while it runs.
  for (let round = 0; round < rounds; round++) {
    for (const [name, { call }] of turns) {
      results[name].push({ alone: await load(call, 1, seconds), crowd: await load(call, CALLERS, seconds) });
    }
    turns.reverse();
  }
  await systems.BullMQ.close();

  console.log(`From send to result, in ${rounds} rounds of ${seconds} s with ${concurrency} slots.`);
  console.log(`Node ${process.version}, three nodes of spoolraft, Redis with appendfsync always.\n`);
  console.log(
    `| System | One caller, median ms | p99 ms | ${CALLERS} callers, per second | p99 ms | spoolraft ÷ this |`,
  );
  console.log("|---|---|---|---|---|---|");
  for (const [name, runs] of Object.entries(results)) {
    const column = (figure, digits) => spread(runs.map(figure), digits);
    const cells = [
      column((run) => run.alone.p50, 2),
      column((run) => run.alone.p99, 2),
      column((run) => run.crowd.rate, 0),
      column((run) => run.crowd.p99, 0),
      column((run, round) => results.spoolraft[round].crowd.rate / run.crowd.rate, 2),
    ];
    console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
  console.log();
}
