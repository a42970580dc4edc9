// The scenarios that all workers share are in the repository's test/workers. These are particular to Node.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { describe, test } from "node:test";
import { PermanentError, RefusedError, runWorkers, Worker } from "spoolraft";
import { startBlocking, until, withQueue } from "./rig.mjs";

/** Runs a worker until the queue's counts satisfy `done`, and returns the errors that it reported for messages. */
async function work({ client, stats }, handler, options, done = ({ total, failed }) => total === failed) {
  const errors = [];
  const onError = (error, delivery) => delivery && errors.push(error);
  const controller = new AbortController();
  const running = new Worker(client, "q", handler, { onError, ...options }).run({ signal: controller.signal });
  await until(async () => done(await stats())).finally(() => controller.abort());
  await running;
  return errors;
}

const messages = (...payloads) => payloads.map((payload) => ({ payload }));

describe("a worker", { concurrency: true }, () => {
  test("keeps its lease, acks what is done and returns what waits while the event loop is blocked", async (t) => {
    const spool = await withQueue(t, { leaseTimeoutSeconds: 10, maxRetries: 0 });
    await spool.client.sendBatch("q", messages("first", "before", "block", "behind"));
    const child = startBlocking(t, spool, { concurrency: 8 });
    await until(() => child.printed.includes("block"));
    const leaseEnd = Date.parse((await spool.stats()).sampledAt) + 10_000;
    await until(async () => {
      const { sampledAt, ackedTotal, releasedTotal } = await spool.stats();
      return Date.parse(sampledAt) > leaseEnd && ackedTotal === 2 && releasedTotal > 0;
    });
    child.stdin.end();
    await until(async () => (await spool.stats()).ackedTotal === 4 && child.printed.includes("behind"));
    assert.equal(child.printed, "first before block behind ");
  });

  test("times out a handler that blocks the event loop, and takes no more messages meanwhile", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0 });
    await spool.client.sendBatch("q", messages("block", "next"));
    const child = startBlocking(t, spool, { timeoutMs: 100 });
    await until(async () => (await spool.stats()).failed === 1);
    const [blocked, next] = await spool.client.listMessages("q");
    assert.match(blocked.reason, /timed out .* event loop was blocked/);
    assert.equal(next.state, "visible");
    child.stdin.end();
    await until(async () => (await spool.stats()).ackedTotal === 1);
  });

  test("charges none of several handlers for a blocked event loop", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0 });
    await spool.client.send("q", "wait");
    const child = startBlocking(t, spool, { concurrency: 2, timeoutMs: 5000 });
    await until(() => child.printed.includes("wait"));
    await spool.client.send("q", "block");
    await until(() => child.printed.includes("block"));
    const overdue = Date.parse((await spool.stats()).sampledAt) + 10_000;
    await until(async () => Date.parse((await spool.stats()).sampledAt) > overdue);
    child.stdin.end();
    await until(async () => (await spool.stats()).pending === 0);
    assert.equal((await spool.stats()).ackedTotal, 2);
  });

  test("lets the leases of several handlers expire if the event loop stays blocked", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0, leaseTimeoutSeconds: 5 });
    await spool.client.send("q", "wait");
    const child = startBlocking(t, spool, { concurrency: 2, timeoutMs: 5000 });
    await until(() => child.printed.includes("wait"));
    await spool.client.send("q", "block");
    await until(async () => (await spool.stats()).failed === 2);
    child.stdin.end();
    assert.equal((await spool.stats()).nackedTotal, 0);
  });

  test("keeps the causes of an error in its reason", async (t) => {
    const spool = await withQueue(t, { maxRetries: 0 });
    await spool.client.send("q", "a");
    const cause = new Error("refused");
    cause.cause = cause;
    await work(spool, () => Promise.reject(new TypeError("fetch failed", { cause })));
    assert.equal((await spool.client.listMessages("q"))[0].reason, "TypeError: fetch failed, caused by Error: refused");
  });

  test("survives whatever its callbacks throw", async (t) => {
    t.mock.method(console, "error", () => assert.fail());
    const spool = await withQueue(t, { maxRetries: 0 });
    const unprintable = Object.defineProperty(new Error(), "message", { get: assert.fail });
    const thrown = [undefined, "", Symbol("odd"), { code: 7 }, unprintable, new PermanentError("no\ud800")];
    await spool.client.sendBatch("q", messages(...thrown.keys()));
    await work(spool, ({ data }) => Promise.reject(thrown[data]), {
      backoff: () => assert.fail(),
      onError: async () => assert.fail(),
    });
    assert.deepEqual(
      (await spool.client.listMessages("q")).map(({ reason }) => reason),
      ["undefined", "Error", "Symbol(odd)", "{ code: 7 }", "an error that cannot be printed", "no\ufffd"],
    );
  });

  test("aborts the signal at the timeout, and applies the backoff function", async (t) => {
    const spool = await withQueue(t);
    await spool.client.send("q", "a");
    const handler = ({ signal }) => once(signal, "abort").then(() => signal.throwIfAborted());
    const [error] = await work(spool, handler, { timeoutMs: 1, backoff: () => Infinity }, ({ delayed }) => delayed);
    assert.equal(error.name, "TimeoutError");
    assert(Date.parse((await spool.client.listMessages("q"))[0].visibleAt) > Date.now() + 6 * 24 * 3600_000);
  });

  test("respects a handler's own settlements", async (t) => {
    const spool = await withQueue(t);
    const { client } = spool;
    await client.createQueue("next", { dedupWindowSeconds: 3600 });
    await client.sendBatch("q", messages("forward", "forward", "fail"));
    const errors = await work(spool, async (delivery) => {
      if (delivery.text === "fail") void client.fail(delivery);
      else await client.ackAndSend(delivery, "next", "a", { dedupKey: "k" });
    });
    const { ackedTotal, failed } = await spool.stats();
    assert.deepEqual([errors, ackedTotal, failed, (await spool.sent("next")).length], [[], 2, 1, 1]);
  });

  test("does not pass one handler's context to the next", async (t) => {
    const spool = await withQueue(t);
    await spool.client.sendBatch("q", messages("a", "b", "c"));
    const storage = new AsyncLocalStorage();
    const seen = [];
    await work(spool, () => storage.enterWith(seen.push(storage.getStore())), { concurrency: 3 });
    assert.deepEqual(seen, [undefined, undefined, undefined]);
  });

  test("stops the others if it cannot continue", async (t) => {
    const { client } = await withQueue(t);
    const listeners = process.listenerCount("SIGTERM");
    const workers = ["q", "missing"].map((queue) => new Worker(client, queue, () => {}, { onError() {} }));
    await assert.rejects(
      runWorkers(...workers),
      (error) => error instanceof RefusedError && error.kind === "queue_not_found",
    );
    assert.equal(process.listenerCount("SIGTERM"), listeners);
  });
});
