// What a handler returns and reports.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UnsuccessfulError } from "spoolraft";
import { block, forward, proxy, routeOf, scripted, startWorker, until, withQueue } from "./rig.mjs";

const KEEPS = { resultRetentionSeconds: 3600 };
const MAX_RESULT = 1 << 20;
const skip = process.env.TEST_TIER === "ci" && "needs TEST_TIER=all: waits for retries or moves megabytes";

/** Starts a proxy that answers the requests which hold `marker` with `refuse`, for as long as that returns true. */
function refusing(t, spool, marker, refuse) {
  return scripted(t, async (request, response) => {
    if (request.body.includes(marker) && refuse(response)) return;
    const { status, headers, body } = await forward(spool, request);
    response.writeHead(status, headers).end(body);
  });
}

test("a worker stores what its handler returns, and fails a job whose result it cannot store", async (t) => {
  const { client, stats } = await withQueue(t, KEEPS);
  await client.createQueue("next", KEEPS);
  const handlers = {
    json: () => ({ größe: 1 }),
    bytes: () => Buffer.of(255, 0),
    zero: () => 0,
    nothing: () => {},
    map: () => new Map(),
    huge: () => "x".repeat(16 << 20),
    continued: (delivery) => client.ackAndSend(delivery, "next", "x").then(() => new Map()),
  };
  const worker = startWorker(t, client, "q", (delivery) => handlers[delivery.text](delivery), { concurrency: 3 });
  startWorker(t, client, "next", () => "second stage");
  const sent = await Promise.all(Object.keys(handlers).map((name) => client.send("q", name, { tenant: "acme" })));
  const [json, bytes, zero, nothing, map, huge, continued] = await client.waitAll(sent);

  assert.deepEqual([json.data, bytes.bytes, zero.data], [{ größe: 1 }, Buffer.of(255, 0), 0]);
  assert.deepEqual([json.id, json.tenant, json.attempts], [sent[0].id, "acme", 1]);
  assert(json.finishedAt >= json.createdAt);
  assert.deepEqual([nothing.state, nothing.data, nothing.text], ["succeeded", undefined, ""]);
  assert.deepEqual([continued.queue, continued.text], ["next", "second stage"]);
  assert.match(map.reason, /cannot be encoded.*Map/);
  assert.match(huge.reason, /too large/);
  for (const failed of [map, huge]) {
    assert.deepEqual([failed.state, failed.attempts], ["failed", 1]);
    for (const accessor of ["data", "text", "bytes"]) assert.throws(() => failed[accessor], UnsuccessfulError);
  }
  assert.equal(worker.errors.length, 2);

  assert.equal((await client.listResults("q", { state: "succeeded", tenant: "acme" })).length, 4);
  assert.equal((await client.listResults("q", { limit: 2 })).length, 2);
  await client.purgeQueue("q", { tenant: "acme" });
  assert.equal((await stats()).results, undefined);
  await assert.rejects(client.wait(sent[0]), { name: "UnsuccessfulError", message: /purged/ });
});

test("a queue without results ignores a return value, also if it loses the setting during the job", async (t) => {
  const { client, stats } = await withQueue(t, KEEPS);
  await client.sendBatch("q", [{ payload: "disable" }, { payload: "later" }]);
  const toJSON = t.mock.fn();
  const worker = startWorker(t, client, "q", async ({ text, report }) => {
    if (text === "disable") return client.updateQueue("q", { resultRetentionSeconds: 0 }, { force: true });
    await assert.rejects(report(1), { kind: "results_disabled" });
    return { toJSON };
  });
  await until(async () => (await stats()).ackedTotal === 2);
  assert.deepEqual([worker.errors, toJSON.mock.callCount(), (await stats()).nackedTotal], [[], 0, 0]);
  await assert.rejects(client.sendAndWait("q", "x"), { name: "OutcomeUnknownError", kind: "results_disabled" });
});

test("a result is stored although the next handler blocks the event loop", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const sent = await client.sendBatch(
    "q",
    [1, 1, 1, 100, 100, 100].map((payload) => ({ payload })),
  );
  const handler = ({ id, data }) => {
    block(70); // The engine looks at its jobs more often.
    return id.repeat(data);
  };
  startWorker(t, client, "q", handler, { concurrency: 3 });
  const statuses = await client.waitAll(sent);
  for (const [i, { id, text }] of statuses.entries()) assert.equal(text, id.repeat(i < 3 ? 1 : 100));
});

test("neighboring jobs keep results of every small size", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const sizes = Array.from({ length: 600 }, (_, size) => size);
  const resultOf = (size) => String.fromCharCode(65 + (size % 26)).repeat(size);
  const sent = await client.sendBatch(
    "q",
    sizes.map((payload) => ({ payload })),
  );
  startWorker(t, client, "q", ({ data }) => resultOf(data), { concurrency: 50 });
  const texts = (await client.waitAll(sent)).map(({ text }) => text);
  assert.deepEqual(texts, sizes.map(resultOf));
});

test("middleware sees a result, and one that fails its job", async (t) => {
  const spool = await withQueue(t, KEEPS);
  const seen = [];
  const handle = async (_queue, _delivery, next) => seen.push(await next().catch((error) => error.name));
  const client = spool.connect(spool.url, { middleware: [{ handle }] });
  startWorker(t, client, "q", ({ data }) => (data === 1 ? "one" : new Set()));
  assert.equal((await client.sendAndWait("q", 1)).text, "one");
  await assert.rejects(client.sendAndWait("q", 2), /failed: The result cannot be encoded/);
  assert.deepEqual(seen, ["one", "PermanentError"]);
});

test("a sender sees progress, and a report notices a cancellation", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const [reported, cancelled, ended] = Array.from({ length: 3 }, () => Promise.withResolvers());
  startWorker(t, client, "q", async (delivery) => {
    const invalid = await Promise.allSettled([delivery.report(new Map()), delivery.report("x".repeat(MAX_RESULT + 1))]);
    await delivery.report({ pages: 3 });
    reported.resolve(invalid.map(({ reason }) => reason?.kind ?? reason?.name));
    await cancelled.promise;
    const error = await delivery.report({ pages: 4 }).catch((error) => error);
    ended.resolve([error === delivery.signal.reason, delivery.cancelReason]);
  });
  const sent = await client.send("q", "x");
  assert.deepEqual(await reported.promise, ["TypeError", "payload_too_large"]);
  const { state, progress } = await client.status(sent.id);
  assert.deepEqual([state, progress.data], ["running", { pages: 3 }]);
  assert.equal((await client.cancel(sent.id)).state, "cancelled");
  cancelled.resolve();
  assert.deepEqual(await ended.promise, [true, "lost"]);
  const error = await client.wait(sent).catch((error) => error);
  assert.deepEqual([error.message, error.status.progress.data], [`Message ${sent.id} was cancelled.`, { pages: 3 }]);
});

test("results and progress outside a worker share requests with other settlements", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const sent = await client.sendBatch("q", Array(5).fill({ payload: "x" }));
  const [a, b, c, d, e] = await client.receiveBatch("q", 5);
  await Promise.all([client.report(c, "half"), d.report("most")]);
  await Promise.all([
    client.ack(a, { result: "" }),
    client.fail(c, { reason: "größer" }),
    client.nack(d, { delayMs: 0 }),
  ]);
  await client.settleBatch([
    { delivery: b, op: "ack", result: [1] },
    { delivery: e, op: "discard" },
  ]);
  const all = await Promise.all(sent.map((message) => client.status(message)));
  assert.deepEqual(
    all.map(({ state }) => state),
    ["succeeded", "succeeded", "failed", "waiting", "cancelled"],
  );
  assert.deepEqual(
    [all[1].data, all[2].reason, all[2].progress.text, all[3].progress.text],
    [[1], "größer", "half", "most"],
  );
  assert.deepEqual((await client.cancel(b.stableId)).data, [1]);
});

test("drain stores results, and shows them with the progress", async (t) => {
  const spool = await withQueue(t, KEEPS);
  const sent = await spool.client.send("q", 2);
  const handler = async ({ data, report }) => {
    await report("begun");
    return data === 2 ? { double: 4 } : new Map();
  };
  const attempts = await spool.drain("q", handler, { twice: true });
  assert.deepEqual(
    attempts.map(({ result, progress }) => [result, progress]),
    Array(2).fill([{ double: 4 }, ["begun"]]),
  );
  assert.deepEqual((await spool.client.wait(sent)).data, { double: 4 });
  await spool.client.send("q", 3);
  await assert.rejects(spool.drain("q", handler), /cannot be encoded/);
});

test("a result survives the lost response to its ack", async (t) => {
  const spool = await withQueue(t, KEEPS);
  let lost = 0;
  const { url } = await proxy(t, spool, (_count, { body }) => body.includes("the result") && ++lost <= 2);
  const worker = startWorker(t, spool.connect(url), "q", () => "the result");
  const { text, attempts } = await spool.client.sendAndWait("q", "x");
  await until(() => lost > 2);
  assert.deepEqual([text, attempts, worker.errors], ["the result", 1, []]);
});

test("a result that a proxy refuses as too large fails its job", async (t) => {
  const spool = await withQueue(t, KEEPS);
  const { url } = await refusing(t, spool, "the result", (response) => response.writeHead(413).end());
  startWorker(t, spool.connect(url), "q", () => "the result");
  const { status } = await spool.client.sendAndWait("q", "x").catch((error) => error);
  assert.match(status.reason, /too large.*proxy/);
  assert.equal(status.attempts, 1);
});

const outages = {
  "a full node": (response) => response.writeHead(507).end('{"kind": "node_full", "message": "The node is full."}'),
  "an outage": (response) => response.destroy(),
};
for (const [name, refuse] of Object.entries(outages)) {
  test(`${name} drops a report, but only delays a result, for longer than a lease`, { skip }, async (t) => {
    const spool = await withQueue(t, { ...KEEPS, leaseTimeoutSeconds: 2 });
    const warn = t.mock.method(console, "warn", () => {});
    let endsAt = Infinity;
    const { url } = await refusing(t, spool, "the output", (response) => Date.now() < endsAt && refuse(response));
    const worker = startWorker(t, spool.connect(url), "q", async ({ report }) => {
      await report("the output");
      endsAt = Date.now() + 8000;
      return "the output";
    });
    const { text, attempts } = await spool.client.sendAndWait("q", "x");
    assert.deepEqual([text, attempts], ["the output", 1]);
    assert.match(worker.errors.join("\n"), /^Error: The result of message \S+ is not stored yet.*$/);
    assert(warn.mock.calls.some((call) => /progress of message/.test(call.arguments[2])));
  });
}

test("large results travel in requests that a node accepts, and all reach one wait", { skip }, async (t) => {
  const spool = await withQueue(t, KEEPS);
  const { url, requests } = await proxy(t, spool, () => false);
  const sent = await spool.client.sendBatch(
    "q",
    Array.from({ length: 20 }, (_, payload) => ({ payload })),
  );
  startWorker(t, spool.connect(url), "q", ({ data }) => Buffer.alloc(MAX_RESULT, 128 + data), { concurrency: 20 });
  const statuses = await spool.client.waitAll(sent);
  for (const [i, { bytes }] of statuses.entries()) assert(bytes.equals(Buffer.alloc(MAX_RESULT, 128 + i)));
  assert.equal(requests.filter((request) => routeOf(request) === "ack-with-result").length, 20);
});
