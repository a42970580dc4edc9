import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { trace } from "@opentelemetry/api";
import { NotNowError, Worker } from "spoolraft";
import { tracing } from "spoolraft/otel";
import { proxy, until, withQueue } from "./rig.mjs";

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

test("middleware wraps every way of sending, and cannot repeat or hide a send", async (t) => {
  const spool = await withQueue(t);
  const warned = t.mock.method(process, "emitWarning", () => {});
  const seen = [];
  async function send({ operation, messages }, next) {
    seen.push(operation);
    messages[0].traceparent = traceparent;
    await Promise.allSettled([next(), next()]);
    throw new Error("too late");
  }
  const client = spool.connect(spool.url, { middleware: [{ send }, tracing()] });
  const batch = [Object.freeze({ payload: "x" })];
  await client.createTopic("t");
  await client.subscribe("t", "q");
  await client.send("q", "x");
  await client.publish("t", "x");
  await client.sendBatch("q", batch);
  await client.publishBatch("t", batch);
  const got = await client.receiveBatch("q", 10);
  await client.ackAndSend(got[0], "q", "x");
  await client.ackAndPublish(got[1], "t", "x");
  got.push(...(await client.receiveBatch("q", 10)));
  assert.equal(seen.join(" "), "send publish send publish send publish");
  assert.deepEqual(
    got.map((delivery) => delivery.traceparent),
    Array(6).fill(traceparent),
  );
  assert.equal(warned.mock.callCount(), 6);
  await assert.rejects(client.send("missing", "x"), { kind: "queue_not_found" });
  await assert.rejects(
    spool.connect(spool.url, { middleware: [{ send() {} }] }).send("q", "x"),
    /without calling next/,
  );
  assert.throws(() => spool.connect(spool.url, { middleware: [tracing] }), /middleware must be/);
});

test("a handler runs in its middleware's context, which cannot ack a failure", async (t) => {
  const spool = await withQueue(t);
  const storage = new AsyncLocalStorage();
  const handle = (queue, _, next) => storage.run(queue, next).catch(() => {});
  const errors = [];
  const fail = () => {
    void worker.stop();
    throw new Error(`in ${storage.getStore()}`);
  };
  const client = spool.connect(spool.url, { middleware: [tracing(), { handle }] });
  const worker = new Worker(client, "q", fail, { onError: (error) => errors.push(error.message) });
  await client.send("q", "x");
  await worker.run();
  assert.deepEqual([errors, (await spool.stats()).ackedTotal], [["in q"], 0]);
});

test("middleware sees that a handler was abandoned", async (t) => {
  const spool = await withQueue(t);
  const errors = [];
  const handle = (_queue, _delivery, next) => next().catch((error) => errors.push(error.name));
  const client = spool.connect(spool.url, { middleware: [{ handle }] });
  const worker = new Worker(client, "q", () => new Promise(() => void worker.stop()), { timeoutMs: 100, onError() {} });
  await client.send("q", "x");
  await worker.run();
  assert.deepEqual(errors, ["TimeoutError"]);
});

test("a span does not fail when its handler says not now", async (t) => {
  const span = { setAttributes() {}, setAttribute() {}, setStatus: t.mock.fn(), recordException() {}, end() {} };
  const tracer = { startActiveSpan: (_name, _options, _parent, work) => work(span) };
  trace.setGlobalTracerProvider({ getTracer: () => tracer });
  t.after(() => trace.disable());
  const failuresAfter = async (error) => {
    const handled = tracing().handle("q", { id: "1-1", retries: 0 }, () => Promise.reject(error));
    await assert.rejects(handled, error);
    return span.setStatus.mock.callCount();
  };
  assert.equal(await failuresAfter(new NotNowError(1000)), 0);
  assert.equal(await failuresAfter(new Error("broken")), 1);
});

test("a busy worker says whether it is alive and ready", async (t) => {
  const spool = await withQueue(t);
  let cut = false;
  const { url } = await proxy(t, spool, () => cut);
  const seen = [];
  const worker = new Worker(spool.connect(url), "q", async () => {
    await until(() => worker.ready());
    cut = true;
    seen.push(worker.alive(), await worker.ready());
    cut = false;
    void worker.stop();
    seen.push(worker.alive(), await worker.ready());
  });
  await spool.client.send("q", "x");
  await worker.run();
  assert.deepEqual([...seen, worker.alive()], [true, false, true, false, false]);
});
