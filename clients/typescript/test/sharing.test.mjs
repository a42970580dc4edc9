// Concurrent sends share requests, and each keeps its own result, signal and guarantee.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import http from "node:http";
import { test } from "node:test";
import { forward, itemsOf, proxy, scripted, seeded, until, withQueue } from "./rig.mjs";

/** Returns a client whose sends pass through `meddle`, which gets their number and may respond in the node's place. */
async function proxied(t, spool, meddle = () => {}, options = {}) {
  const sends = [];
  const respond = async (request, response) => {
    const step = request.method === "POST" ? await meddle(sends.push(request), request, response) : undefined;
    if (response.writableEnded || response.destroyed) return;
    const { status, headers, body } = await forward(spool, request);
    if (step === "lose") response.destroy();
    else response.writeHead(status, headers).end(body);
  };
  const { url } = await scripted(t, respond, { features: true });
  const routes = () => sends.map((request) => request.url.match(/([\w-]+)(\?|$)/)[1]);
  return { client: spool.connect(url, options), sends, routes };
}

const outcome = (send) => send.catch((error) => error);
const texts = async (spool) => (await spool.sent("q")).map(({ text }) => text).sort();
const sessionOf = ({ headers }) => headers["spoolraft-call"].match(/session=([\w-]+)/)[1];

test("concurrent sends share a request, and keep their own fields", async (t) => {
  const spool = await withQueue(t);
  const { client, routes } = await proxied(t, spool);
  const unsampled = `00-${"a".repeat(32)}-${"b".repeat(16)}-00`;
  const options = [{}, { group: "g" }, { tenant: "t" }, { priority: 3 }, { attributes: { a: "é" } }];
  options.push({ traceparent: unsampled });
  const results = await Promise.all(options.map((own, i) => client.send("q", String(i), own)));
  await client.send("q", "lone");
  assert.deepEqual(routes(), ["send-batch", "send"]);
  const stored = await spool.sent("q");
  for (const [i, { id }] of results.entries()) {
    const message = stored.find((each) => each.id === id);
    assert.equal(message.text, String(i));
    for (const [name, value] of Object.entries(options[i])) assert.deepEqual(message[name], value);
  }
});

test("each member gets its own result or error", async (t) => {
  const spool = await withQueue(t);
  const { client, routes } = await proxied(t, spool);
  const known = await client.send("q", "known", { dedupKey: "k" });
  const [duplicate, invalid, successor, missing] = await Promise.all([
    client.send("q", "again", { dedupKey: "k" }),
    outcome(client.send("q", "invalid", { group: "g", delayMs: 1e15 })),
    client.send("q", "successor", { group: "g" }),
    outcome(client.send("missing", "lost")),
  ]);
  assert(routes().includes("send-batch"));
  assert.deepEqual(duplicate, { id: known.id, duplicate: true });
  assert.deepEqual([invalid.name, invalid.status], ["RefusedError", 400]);
  assert.deepEqual([successor.duplicate, missing.kind], [false, "queue_not_found"]);
  assert.deepEqual(await texts(spool), ["known", "successor"]);
});

test("a refusal of the batch form is no attempt, and a proxy's limit is learned", async (t) => {
  const spool = await withQueue(t);
  const limit = (_, { body }, response) => body.length > 6000 && response.writeHead(413).end();
  const { client, sends } = await proxied(t, spool, limit, { retryForMs: 0 });
  const burst = () => Promise.all(Array.from({ length: 8 }, () => client.send("q", "x".repeat(800))));
  await burst();
  await burst();
  assert.equal(sends.filter(({ body }) => body.length > 6000).length, 1);
  assert.equal((await spool.stats()).total, 16);
});

test("the members of a lost response are retried together under its name", async (t) => {
  const spool = await withQueue(t);
  const { client, sends, routes } = await proxied(t, spool, (count) => count === 1 && "lose");
  const results = await Promise.all(["a", "b", "c"].map((payload) => client.send("q", payload)));
  assert.deepEqual(routes(), ["send-batch", "send-batch"]);
  assert.deepEqual(
    results,
    (await spool.sent("q")).map(({ id }) => ({ id, duplicate: false })),
  );
  assert.equal(sends[1].headers["spoolraft-call"], sends[0].headers["spoolraft-call"]);
});

test("thousands of sends go through an outage without multiplying their requests", async (t) => {
  const spool = await withQueue(t);
  const attempts = new Map();
  const meddle = (_, { headers }, response) => {
    const call = headers["spoolraft-call"];
    attempts.set(call, (attempts.get(call) ?? 0) + 1);
    if (attempts.get(call) === 1) return "lose";
    if (attempts.get(call) === 2) response.destroy();
  };
  const { client, sends } = await proxied(t, spool, meddle);
  const results = await Promise.all(Array.from({ length: 5000 }, (_, i) => client.send("q", String(i))));
  assert.equal(new Set(results.map(({ id }) => id)).size, 5000);
  assert.equal((await spool.stats()).total, 5000);
  assert.equal(sends.length, 5 * 3);
});

test("a member that is refused after a lost response goes on alone under its name, whose session then ends", async (t) => {
  const spool = await withQueue(t);
  const meddle = (count, _, response) => {
    if (count === 2) response.writeHead(400).end('{"message":"No batches."}');
    return count === 1 && "lose";
  };
  const { client, sends, routes } = await proxied(t, spool, meddle);
  await Promise.all(["a", "b"].map((payload) => client.send("q", payload)));
  assert.deepEqual(routes(), ["send-batch", "send-batch", "send", "send"]);
  assert.deepEqual(await texts(spool), ["a", "b"]);
  await client.send("q", "later");
  assert.notEqual(sessionOf(sends.at(-1)), sessionOf(sends[0]));
});

test("a member that is aborted between attempts is left out of the next", async (t) => {
  const spool = await withQueue(t);
  const controller = new AbortController();
  const meddle = (count, _, response) => {
    if (count > 1) return;
    response
      .writeHead(503, { "Retry-After-Ms": 500 })
      .end('{"message":"No leader."}', () => controller.abort("enough"));
  };
  const { client } = await proxied(t, spool, meddle);
  const others = ["a", "b"].map((payload) => client.send("q", payload));
  await assert.rejects(client.send("q", "aborted", { signal: controller.signal }), { cause: "enough" });
  await Promise.all(others);
  assert.deepEqual(await texts(spool), ["a", "b"]);
});

test("a quiet client renews its ticket before it names a call", async (t) => {
  const spool = await withQueue(t);
  const methods = [];
  const respond = async (request, response) => {
    methods.push(request.method);
    const { status, headers, body } = await forward(spool, request);
    response.writeHead(status, headers).end(body);
  };
  const client = spool.connect((await scripted(t, respond, { features: true })).url);
  await client.send("q", "first");
  const later = Date.now() + 2000;
  t.mock.method(Date, "now", () => later);
  await client.send("q", "after a rest");
  assert.deepEqual(methods, ["GET", "POST", "GET", "POST"]);
});

test("without a name, only the members that have keys are retried", async (t) => {
  for (const keyed of [false, true]) {
    const spool = await withQueue(t);
    const client = spool.connect((await proxy(t, spool, (count) => count === 1)).url);
    const send = (text) => outcome(client.send("q", text, { dedupKey: keyed ? text : undefined }));
    for (const result of await Promise.all([send("a"), send("b")])) {
      assert(keyed ? result.duplicate : result.name === "OutcomeUnknownError");
    }
    assert.deepEqual(await texts(spool), ["a", "b"]);
  }
});

test("sends with keys share only with each other", async (t) => {
  const spool = await withQueue(t);
  const { client, routes } = await proxied(t, spool);
  await Promise.all(["a", undefined, "b", undefined].map((dedupKey) => client.send("q", "text", { dedupKey })));
  assert.deepEqual(routes(), ["send-batch", "send-batch"]);
});

for (const seed of [1, 2, 3]) {
  test(`every message is stored once while requests and responses are lost, with the seed ${seed}`, async (t) => {
    const spool = await withQueue(t);
    const random = seeded(seed);
    const meddle = (count, _, response) => {
      const fate = count === 1 ? 0 : random();
      if (fate > 0.85) response.destroy();
      return fate < 0.15 && "lose";
    };
    const { client } = await proxied(t, spool, meddle);
    const sent = new Map();
    const caller = async (_, number) => {
      for (const payload of [`${number}a`, `${number}b`, `${number}c`]) {
        const options = { dedupKey: random() < 0.3 ? payload : undefined, group: random() < 0.3 ? "g" : undefined };
        sent.set((await client.send("q", payload, options)).id, payload);
      }
    };
    await Promise.all(Array.from({ length: 12 }, caller));
    assert.equal(sent.size, 36);
    assert.deepEqual(new Map((await spool.sent("q")).map(({ id, text }) => [id, text])), sent);
  });
}

test("a member that is aborted before its request leaves is not stored", async (t) => {
  const spool = await withQueue(t);
  const controller = new AbortController();
  const sends = [spool.client.send("q", "withdrawn", { signal: controller.signal }), spool.client.send("q", "a")];
  sends.push(spool.client.send("q", "b"));
  controller.abort("enough");
  await assert.rejects(sends.shift(), { name: "UnavailableError", cause: "enough" });
  await Promise.all(sends);
  assert.deepEqual(await texts(spool), ["a", "b"]);
});

test("a member that is aborted while its request waits for a ticket is not stored", async (t) => {
  const spool = await withQueue(t);
  const controller = new AbortController();
  const respond = async (request, response, count) => {
    if (count === 1) return controller.abort("enough");
    const { status, headers, body } = await forward(spool, request);
    response.writeHead(status, headers).end(body);
  };
  const client = spool.connect((await scripted(t, respond, { features: true })).url, { timeoutMs: 600_000 });
  const other = client.send("q", "other");
  await assert.rejects(client.send("q", "withdrawn", { signal: controller.signal }), { name: "UnavailableError" });
  await other;
  assert.deepEqual(await texts(spool), ["other"]);
});

test("a member that is aborted in flight is not retried, and leaves the others alone", async (t) => {
  const spool = await withQueue(t);
  const controller = new AbortController();
  const held = Promise.withResolvers();
  const meddle = async (count, _, response) => {
    if (count > 1) return;
    controller.abort("enough");
    await held.promise;
    response.destroy();
  };
  const { client } = await proxied(t, spool, meddle, { timeoutMs: 600_000 });
  const other = client.send("q", "other");
  const aborted = client.send("q", "aborted", { signal: controller.signal });
  await assert.rejects(aborted, { name: "OutcomeUnknownError", cause: "enough" });
  client.close();
  held.resolve();
  await other;
  assert.deepEqual(await texts(spool), ["other"]);
});

test("a request ends when all of its members are aborted", async (t) => {
  const controller = new AbortController();
  const hang = (_, __, response) => new Promise((resolve) => response.on("close", resolve) && controller.abort());
  const { client, sends } = await proxied(t, await withQueue(t), hang, { timeoutMs: 600_000 });
  await Promise.all(["a", "b"].map((payload) => outcome(client.send("q", payload, { signal: controller.signal }))));
  await until(() => sends[0].socket.destroyed);
});

test("requests that hang do not hold up later sends", async (t) => {
  const held = Promise.withResolvers();
  const meddle = (count) => count <= 2 && held.promise;
  const { client, sends } = await proxied(t, await withQueue(t), meddle, { timeoutMs: 600_000 });
  const hanging = [];
  for (const count of [1, 2]) {
    hanging.push(client.send("q", "hangs"));
    await until(() => sends.length === count);
  }
  await client.send("q", "passes");
  held.resolve();
  await Promise.all(hanging);
});

test("a burst is split by its messages and its bytes", async (t) => {
  const { client, sends } = await proxied(t, await withQueue(t));
  const burst = async (length, bytes) => {
    await Promise.all(Array.from({ length }, () => client.send("q", "x".repeat(bytes))));
    const counts = sends.splice(0).map(({ body }) => itemsOf(body).length);
    return counts.sort((a, b) => a - b);
  };
  assert.deepEqual(await burst(1002, 1), [2, 1000]);
  assert.deepEqual(await burst(18, 16 << 10), [2, 16]);
});

test("large messages and messages of a sampled trace go alone", async (t) => {
  const spool = await withQueue(t);
  const { client, routes } = await proxied(t, spool);
  const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  const each = () => [client.send("q", "x".repeat(65 << 10)), client.send("q", "a", { traceparent })];
  await Promise.all([...each(), ...each()]);
  assert.deepEqual(routes().sort(), ["send", "send", "send", "send"]);
});

test("with an instrumented HTTP layer, each message gets the trace of its own caller", async (t) => {
  const spool = await withQueue(t);
  const storage = new AsyncLocalStorage();
  const { request } = http;
  const traced = t.mock.method(http, "request", (options) => {
    const outgoing = request(options);
    if (storage.getStore()) outgoing.setHeader("traceparent", storage.getStore());
    return outgoing;
  });
  const traces = ["a", "b"].map((digit) => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`);
  await Promise.all(traces.map((trace) => storage.run(trace, () => spool.client.send("q", trace))));
  traced.mock.restore();
  assert.deepEqual(
    (await spool.sent("q")).map(({ text, traceparent }) => text === traceparent),
    [true, true],
  );
});

test("sends go alone while a diagnostics channel sees their requests", async (t) => {
  const { client, routes } = await proxied(t, await withQueue(t));
  const listen = () => {};
  subscribe("http.client.request.created", listen);
  await Promise.all([client.send("q", "a"), client.send("q", "b")]);
  unsubscribe("http.client.request.created", listen);
  await Promise.all([client.send("q", "c"), client.send("q", "d")]);
  assert.deepEqual(routes(), ["send", "send", "send-batch"]);
});
