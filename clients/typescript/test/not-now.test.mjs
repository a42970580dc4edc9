// A handler postpones its message, and pauses its worker.

import assert from "node:assert/strict";
import { describe, mock, test } from "node:test";
import { format } from "node:util";
import { NotNowError } from "spoolraft";
import { proxy, routeOf, startWorker, until, withQueue } from "./rig.mjs";

const HOUR = 3600_000;
const info = mock.method(console, "info", () => {});
const logged = (reason) => info.mock.calls.map((call) => format(...call.arguments)).filter((l) => l.includes(reason));

describe("not now", { concurrency: true }, () => {
  test("has a delay of whole seconds, from one second to one week", () => {
    const delayOf = (ms) => new NotNowError(ms).delayMs;
    assert.deepEqual([1, 1001, Infinity].map(delayOf), [1000, 2000, 7 * 24 * HOUR]);
    assert.deepEqual([0, -5000, NaN, undefined, "soon"].map(delayOf), Array(5).fill(1000));
  });

  test("uses no retry, is no error, and ends by itself", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0 });
    await spool.client.send("q", "a");
    const { url, requests } = await proxy(t, spool, () => false);
    const seen = [];
    const worker = startWorker(t, spool.connect(url), "q", ({ retries, reason }) => {
      if (seen.push([retries, reason]) === 1) throw new NotNowError(1, "wait a moment");
    });
    await until(async () => (await spool.stats()).ackedTotal === 1);
    assert.deepEqual(seen.at(-1), [0, "wait a moment"]);
    assert(requests.map(routeOf).includes("postpone"));
    assert.deepEqual(worker.errors, []);
  });

  test("returns prefetched messages to their places, and pauses only its own worker", async (t) => {
    const spool = await withQueue(t);
    const numbers = [...Array(200).keys()];
    await spool.client.sendBatch(
      "q",
      numbers.map((payload) => ({ payload })),
    );
    const started = [];
    const paused = startWorker(t, spool.client, "q", ({ data }) => {
      started.push(data);
      if (data === 100) throw new NotNowError(HOUR, "the quota is used up");
    });
    await until(async () => {
      const { delayed, pending } = await spool.stats();
      return delayed === 1 && pending === 0;
    });
    assert.deepEqual([paused.alive(), await paused.ready()], [true, true]);
    const taken = [];
    startWorker(t, spool.client, "q", ({ data }) => taken.push(data));
    await until(async () => (await spool.stats()).total === 1);
    assert.deepEqual([started, taken], [numbers.slice(0, 101), numbers.slice(101)]);
    await paused.stop();
  });

  test("returns what a receive in flight brings, and lets running handlers finish", async (t) => {
    const spool = await withQueue(t);
    await spool.client.sendBatch("q", [{ payload: "running" }, { payload: "later" }]);
    const [granted, paused, finish] = Array.from({ length: 3 }, () => Promise.withResolvers());
    const started = [];
    const { url, requests } = await proxy(t, spool, async (_, request) => {
      const bringsThird = routeOf(request) === "recv-batch" && (await spool.stats()).pending === 3;
      if (!bringsThird) return;
      granted.resolve();
      await paused.promise;
    });
    const handler = async ({ text }) => {
      started.push(text);
      if (text === "running") return finish.promise;
      await granted.promise;
      throw new NotNowError(HOUR);
    };
    startWorker(t, spool.connect(url), "q", handler, { concurrency: 3 });
    await until(() => started.length === 2);
    await spool.client.send("q", "third");
    await until(async () => (await spool.stats()).delayed === 1);
    const receives = () => requests.filter((request) => routeOf(request) === "recv-batch").length;
    const before = receives();
    paused.resolve();
    await until(async () => (await spool.stats()).visible === 1);
    finish.resolve();
    await until(async () => (await spool.stats()).ackedTotal === 1);
    assert.deepEqual([started, receives()], [["running", "later"], before]);
  });

  test("shares one request and one line of the log among concurrent handlers", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0 });
    await spool.client.sendBatch("q", Array(20).fill({ payload: "a" }));
    const { url, requests } = await proxy(t, spool, () => false);
    const all = Promise.withResolvers();
    let running = 0;
    const handler = async () => {
      running++;
      if (running === 20) all.resolve();
      await all.promise;
      throw new NotNowError(HOUR, "too many requests");
    };
    startWorker(t, spool.connect(url), "q", handler, { concurrency: 20 });
    await until(async () => (await spool.stats()).delayed === 20);
    assert(requests.some(({ body }) => body.includes('"op":"postpone"')));
    assert.deepEqual(logged("too many"), ["spoolraft: queue q: The worker pauses for 3600 s: too many requests"]);
  });
});
