// Payloads and metadata in the binary format, and the writes other than sends that share requests.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { decodeDeliveries } from "../dist/binary.js";
import { forward, proxy, routeOf, scripted, seeded, startWorker, until, withQueue } from "./rig.mjs";

function generated(random, number) {
  const oneOf = (...values) => values[Math.floor(random() * values.length)];
  const options = {
    dedupKey: oneOf(`key ${number}`, `schlüssel ${number}`),
    attributes: { näme: "€".repeat(oneOf(1, 42, 43, 6000)), other: "plain" },
    group: `group${number}`,
    tenant: "tenant",
    traceparent: `00-${"a".repeat(32)}-${"b".repeat(16)}-00`,
    priority: oneOf(1, 9),
    deliverAt: new Date(oneOf("1960-01-01", "2001-01-01")),
  };
  const chosen = Object.entries(options).filter(() => random() < 0.4);
  return { payload: randomBytes(oneOf(0, 1, 127, 128, 20_000, 40_000)), ...Object.fromEntries(chosen) };
}

test("generated messages arrive unchanged", async (t) => {
  const { client } = await withQueue(t);
  const random = seeded(1);
  const messages = Array.from({ length: 200 }, (_, number) => generated(random, number));
  const sent = new Map((await client.sendBatch("q", messages)).map(({ id }, i) => [id, messages[i]]));
  const listed = new Map((await client.listMessages("q", { limit: 200 })).map((message) => [message.id, message]));
  while (sent.size > 0) {
    for (const delivery of await client.receiveBatch("q", 60)) {
      const { payload, attributes = {}, priority = 0, group, tenant, traceparent } = sent.get(delivery.id);
      sent.delete(delivery.id);
      assert.deepEqual([delivery.bytes, delivery.attributes, delivery.priority], [payload, attributes, priority]);
      assert.deepEqual([delivery.group, delivery.tenant, delivery.traceparent], [group, tenant, traceparent]);
      assert.deepEqual(delivery.createdAt, new Date(listed.get(delivery.id).createdAt));
    }
  }
  const keyed = messages.filter(({ dedupKey }) => dedupKey);
  assert((await client.sendBatch("q", keyed)).every(({ duplicate }) => duplicate));
});

test("a cut batch is rejected", async (t) => {
  const spool = await withQueue(t);
  await spool.client.sendBatch("q", Array(2).fill({ payload: "order", attributes: { a: "b" }, priority: 1 }));
  let batch;
  const { url } = await scripted(t, async (request, response) => {
    const { status, headers, body } = await forward(spool, request);
    batch = body;
    response.writeHead(status, headers).end(body);
  });
  assert.equal((await spool.connect(url).receiveBatch("q", 2)).length, 2);
  for (const length of batch.keys()) assert.throws(() => decodeDeliveries(batch.subarray(0, length)));
});

/** Returns a spool with 20 leased messages, and a client whose first POST loses its response. */
async function withLeases(t) {
  const spool = await withQueue(t);
  await spool.client.createQueue("next", { dedupWindowSeconds: 3600 });
  await spool.client.sendBatch(
    "q",
    Array.from({ length: 20 }, (_, n) => ({ payload: String(n) })),
  );
  const { url, requests } = await proxy(t, spool, (count) => count === 1);
  const leased = await spool.client.receiveBatch("q", 20);
  return { ...spool, leased, lossy: spool.connect(url), routes: () => requests.map(routeOf) };
}

test("shared ack-and-sends have their own results after a lost response", async (t) => {
  const { client, leased, lossy, routes, stats } = await withLeases(t);
  await client.send("next", "known", { dedupKey: "18" });
  await client.discard(leased[19]);
  const passOn = (delivery) => lossy.ackAndSend(delivery, "next", delivery.bytes, { dedupKey: delivery.text });
  const results = await Promise.all(leased.map((delivery) => passOn(delivery).catch((error) => error)));
  const [claimed, stale] = results.splice(18);
  assert.equal(new Set(results.map(({ id }) => id)).size, 18);
  assert.deepEqual([claimed.kind, stale.kind, stale.name], ["dedup_claimed", "stale_token", "RefusedError"]);
  assert.deepEqual(routes(), ["ack-and-send-batch", "ack-and-send-batch"]);
  assert.deepEqual([(await stats()).ackedTotal, (await client.getQueue("next")).stats.total], [18, 19]);
});

test("settlements of the application share a request and its retry", async (t) => {
  const { client, leased, lossy, routes } = await withLeases(t);
  const [first, ...rest] = leased;
  await Promise.all([lossy.fail(first, { reason: "no such customer" }), ...rest.map((each) => lossy.ack(each))]);
  assert.deepEqual(routes(), ["settle-batch", "settle-batch"]);
  assert.deepEqual(
    (await client.listMessages("q")).map(({ reason }) => reason),
    ["no such customer"],
  );
});

test("shared publishes of one group report their own copies", async (t) => {
  const { client } = await withLeases(t);
  await client.createTopic("t");
  await client.subscribe("t", "q");
  await client.subscribe("t", "next", { filter: { type: ["paid"] } });
  const publish = (type) => client.publish("t", "order", { group: "g", attributes: { type } });
  const results = await Promise.all(["paid", "open", "paid"].map(publish));
  assert.deepEqual(
    results.map(({ copies }) => copies),
    [2, 1, 2],
  );
});

test("the jobs of a group take one request each", async (t) => {
  const spool = await withQueue(t);
  const numbers = Array.from({ length: 50 }, (_, n) => String(n));
  await spool.client.sendBatch(
    "q",
    numbers.map((payload) => ({ payload, group: "g" })),
  );
  const { url, requests } = await proxy(t, spool, () => false);
  const handled = [];
  startWorker(t, spool.connect(url), "q", ({ text }) => handled.push(text), { concurrency: 4 });
  await until(async () => (await spool.stats()).total === 0);
  assert.deepEqual(handled, numbers);
  assert.equal(requests.filter(({ body }) => body.length > 0).length, 50);
  assert(requests.every((request) => routeOf(request) === "recv-batch"));
});

test("a refill without a response repeats its key at once", async (t) => {
  const spool = await withQueue(t);
  const numbers = ["0", "1", "2", "3", "4"];
  await spool.client.sendBatch(
    "q",
    numbers.map((payload) => ({ payload, group: "g" })),
  );
  const isRefill = (request) => routeOf(request) === "recv-batch" && request.body.length > 0;
  const { url, requests } = await proxy(t, spool, (_, request) => isRefill(request));
  const handled = [];
  startWorker(t, spool.connect(url), "q", ({ text, retries }) => handled.push([text, retries]), { concurrency: 4 });
  await until(async () => (await spool.stats()).total === 0);
  assert.deepEqual(
    handled,
    numbers.map((text) => [text, 0]),
  );
  const queryOf = (request, name) => new URL(request.url, url).searchParams.get(name);
  for (const refill of requests.filter(isRefill).slice(0, 4)) {
    const repeats = requests.filter((other) => queryOf(other, "receiveKey") === queryOf(refill, "receiveKey"));
    assert.deepEqual(
      repeats.map((repeat) => queryOf(repeat, "waitSeconds")),
      ["0", "0"],
    );
  }
});
