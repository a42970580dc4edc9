import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { BatchError, RefusedError } from "spoolraft";
import { connect, proxy, until, withQueue } from "./rig.mjs";

test("payloads and metadata arrive unchanged, alone and in a batch", async (t) => {
  const { client } = await withQueue(t);
  const attributes = { "ké y": "日本\u007f😀\n" };
  const payloads = [
    { amount: 5, note: "\ud800" },
    "grüße",
    new Uint8Array([9, 255, 0]).subarray(1),
    "",
    null,
    "x".repeat(200_000),
  ];
  for (const payload of payloads) await client.send("q", payload, { attributes, tenant: "acme" });
  await client.sendBatch(
    "q",
    payloads.map((payload) => ({ payload, attributes, tenant: "acme" })),
  );
  for (const _ of ["alone", "in a batch"]) {
    const [json, text, bytes, empty, nothing, large] = await client.receiveBatch("q", payloads.length);
    assert.deepEqual(
      [json.data, text.text, new Uint8Array(bytes.bytes), empty.text, nothing.data, large.text],
      payloads,
    );
    assert.deepEqual([json.attributes, json.tenant], [attributes, "acme"]);
    assert.throws(() => text.data, { name: "PermanentError" });
    assert.doesNotMatch(inspect([text, client], { depth: null }), /grüße|lease|apiKey/);
  }
});

test("a key means the same on every route", async (t) => {
  const { client } = await withQueue(t);
  for (const dedupKey of [" padded ", "schlüssel", "k".repeat(300)]) {
    const { id } = await client.send("q", "a", { dedupKey });
    assert.deepEqual(await client.sendBatch("q", [{ payload: "b", dedupKey }]), [{ id, duplicate: true }]);
    const attributes = { large: "x".repeat(3000) };
    assert.deepEqual(await client.send("q", "c", { dedupKey, attributes }), { id, duplicate: true });
  }
});

test("mistakes are rejected before anything is sent", async (t) => {
  const { client, stats, url } = await withQueue(t);
  for (const payload of [undefined, () => {}, Promise.resolve(), { items: new Set([1]) }, { amount: NaN }, 1n]) {
    await assert.rejects(client.send("q", payload), TypeError);
  }
  const options = [
    { dedupkey: "k" },
    { dedupKey: "" },
    { dedupKey: 7 },
    { dedupKey: "\ud800" },
    { group: "a\r\nb" },
    { delayMs: NaN },
    { signal: new AbortController() },
    { attributes: { n: 1 } },
    { attributes: new Map() },
  ];
  for (const option of options) {
    await assert.rejects(client.send("q", "a", option), TypeError);
    await assert.rejects(client.sendBatch("q", [{ payload: "a" }, { payload: "b", ...option }]), TypeError);
  }
  await assert.rejects(client.send(undefined, "a"), TypeError);
  await assert.rejects(client.purgeQueue("q", { tenant: undefined }), TypeError);
  for (const nodes of [[], url.slice(7), url.replace("//", "//user:secret@")]) {
    assert.throws(() => connect(nodes), TypeError);
  }
  assert.equal((await stats()).addedTotal, 0);
});

test("every second response is lost, and everything happens once", async (t) => {
  const spool = await withQueue(t);
  const client = spool.connect((await proxy(t, spool, (count) => count % 2 === 1)).url);
  assert.equal((await client.send("q", "a", { dedupKey: "a" })).duplicate, true);
  await client.sendBatch(
    "q",
    ["b", "c"].map((payload) => ({ payload, dedupKey: payload })),
  );
  const [a, b, c] = await client.receiveBatch("q", 3);
  await client.ack(a);
  await client.ackAndSend(b, "q", "next");
  await client.settleBatch([{ delivery: c, op: "discard" }]);
  await assert.rejects(client.nack(a), { name: "RefusedError", kind: "stale_token" });
  await assert.rejects(client.send("q", "keyless"), { name: "OutcomeUnknownError" });
  assert.deepEqual(
    (await spool.sent("q")).map((message) => message.text),
    ["next", "keyless"],
  );
});

test("an aborted receive releases what it was granted", async (t) => {
  const spool = await withQueue(t);
  // The release gets only a second, so a busy machine may need several tries.
  await until(async () => {
    await spool.client.send("q", "a");
    const controller = new AbortController();
    const { url } = await proxy(t, spool, (count) => count === 1 && new Promise(() => controller.abort("enough")));
    await assert.rejects(spool.connect(url).receive("q", { signal: controller.signal }), { cause: "enough" });
    return (await spool.stats()).releasedTotal > 0;
  });
});

test("a failed message stops its group across the requests of a batch", async (t) => {
  const { client } = await withQueue(t);
  const messages = Array.from({ length: 1002 }, (_, payload) => ({ payload }));
  messages[0] = { payload: 0, group: "g", delayMs: 1e10 };
  messages[1000].group = "g";
  const error = await client.sendBatch("q", messages).catch((error) => error);
  assert(error instanceof BatchError && error.results[0] instanceof RefusedError);
  assert.equal(error.results[1000].kind, "predecessor_failed");
  assert.equal(error.results.filter((result) => result.id).length, 1000);
});

test("a failed group stops no other tenant", async (t) => {
  const { client } = await withQueue(t);
  const messages = Array.from({ length: 1000 }, (_, payload) => ({ payload }));
  messages[0] = { payload: 0, tenant: "a", group: "g", delayMs: 1e10 };
  messages.push(...["a", "b", undefined].map((tenant) => ({ payload: 0, tenant, group: "g" })));
  const { results } = await client.sendBatch("q", messages).catch((error) => error);
  const kinds = results.slice(1000).map(({ kind }) => kind);
  assert.deepEqual(kinds, ["predecessor_failed", undefined, undefined]);
});

test("queues and tenants", async (t) => {
  const { client } = await withQueue(t);
  await assert.rejects(client.createQueue("q"), { kind: "queue_exists", message: /existOk/ });
  await client.createQueue("q", { maxRetries: 3 }, { existOk: true });
  await assert.rejects(client.createQueue("q", { dedupWindowSeconds: 60 }, { existOk: true }), {
    kind: "queue_exists",
    message: /forgets the deduplication keys of the last 1h.*updateQueue/,
  });
  const { settings } = await client.updateQueue("q", { recvRateLimit: { intervalMicros: 3600e6, burst: 1 } });
  assert.deepEqual([settings.maxRetries, settings.dedupWindowSeconds], [3, 3600]);
  await client.sendBatch(
    "q",
    ["a", "b", "b"].map((tenant) => ({ payload: "", tenant })),
  );
  assert.equal((await client.listTenants("q"))[0].name, "b");
  const delivery = await client.receive("q");
  await client.renew(delivery, { leaseMs: 600_000 });
  await client.fail(delivery, { reason: `\ud800${"é".repeat(100_000)}` });
  assert.match((await client.listMessages("q", { state: "failed" }))[0].reason, /^.é{126}$/);
  assert.equal(await client.receive("q", { waitMs: 0 }), undefined);
  assert.equal(await client.purgeQueue("q", { tenant: "b" }), 2);
  await client.deleteQueue("q");
  await client.deleteQueue("q", { missingOk: true });
  await assert.rejects(client.deleteQueue("q"), { status: 404, details: { queue: "q" } });
});

test("messages expire only in a queue with a retention", async (t) => {
  const { client } = await withQueue(t);
  await client.send("q", "a");
  const expiry = async () => (await client.listMessages("q"))[0].expiresAt;
  assert.equal(await expiry(), undefined);
  await client.updateQueue("q", { retentionSeconds: 3600 }, { force: true });
  assert(Date.parse(await expiry()) > Date.now());
  await client.updateQueue("q", { retentionSeconds: 0 });
  assert.equal(await expiry(), undefined);
});

test("topics", async (t) => {
  const { client } = await withQueue(t);
  await client.createTopic("shop:events");
  await assert.rejects(client.publish("shop:events", { id: 10 }), { kind: "no_subscription" });
  for (const filter of [{ id: [10] }, '{"id": [10]}']) {
    await client.subscribe("shop:events", "q", { filter, filterOn: "payload" });
    await client.publishBatch("shop:events", [{ payload: { id: 11 } }, { payload: { id: 10 } }]);
    const delivery = await client.receive("q");
    assert.deepEqual([delivery.topic, delivery.data], ["shop:events", { id: 10 }]);
    assert.equal((await client.ackAndPublish(delivery, "shop:events", { id: 11 })).copies, 0);
    await client.unsubscribe("shop:events", "q");
  }
  await assert.rejects(client.subscribe("shop:events", "q", { filter: { id: [2 ** 60] } }), /as JSON text/);
  await client.subscribe("shop:events", "q", { filter: { type: ["refunded"] } });
  await assert.rejects(client.subscribe("shop:events", "q", { filter: undefined }), /has a filter/);
  assert.equal((await client.subscribe("shop:events", "q", {}, { removeFilter: true })).filter, undefined);
  await client.subscribe("shop:events", "q", { filter: { type: ["paid"] } });
  await client.updateTopic("shop:events", { requireMatch: true });
  assert.equal((await client.getTopic("shop:events")).settings.requireMatch, true);
  await assert.rejects(client.publish("shop:events", { id: 10 }), { kind: "no_subscription" });
  await client.deleteTopic("shop:events");
  assert.deepEqual(await client.listTopics(), []);
});

test("schedules", async (t) => {
  const { client } = await withQueue(t);
  const definition = { everyMs: 1000, queue: "q", payload: { report: "sales" }, tenant: "acme" };
  await client.putSchedule("often", definition);
  const { data, attributes, tenant } = await client.receive("q", { waitMs: 60_000 });
  assert.deepEqual([data, attributes["spoolraft.schedule"], tenant], [definition.payload, "often", "acme"]);
  await client.pauseSchedule("often");
  assert.equal((await client.putSchedule("often", definition)).state, "paused");
  await client.resumeSchedule("often");
  await client.putSchedule("often", { ...definition, priority: 2, delayMs: 1000, attributes: { a: "b" } });
  await client.putSchedule("often", { ...definition, priority: 0, delayMs: 0, attributes: {} });
  await client.putSchedule("often", { cron: "30 2 * * *", timeZone: "Asia/Tokyo", queue: "q" }, { replace: true });
  assert.match((await client.getSchedule("often")).nextTicks[0], /T17:30:00/);
  await assert.rejects(client.putSchedule("bad", { cron: "@daily", timeZone: "Mars", queue: "q" }), /timeZone/);
  await assert.rejects(client.putSchedule("bad", { everyMs: 60, queue: "q" }), /everyMs/);
  const period = { startAt: new Date("2100-01-01T00:00:07Z"), endAt: new Date("2100-01-01T00:00:08Z") };
  const once = await client.putSchedule("once", { ...definition, ...period });
  assert.deepEqual(once.nextTicks, [period.startAt.toISOString()]);
  assert.deepEqual(await client.listSchedules({ tenant: "acme" }), [once]);
  assert.deepEqual(await client.listSchedules({ prefix: "on" }), [once]);
  await assert.rejects(client.listSchedules({ prefix: undefined }), /prefix/);
  await assert.rejects(client.listSchedules({ tenant: undefined }), /tenant/);
  await client.deleteSchedule("once");
  await client.deleteSchedule("often");
  assert.deepEqual(await client.listSchedules(), []);
});

test("a payload that JSON would empty is rejected", async (t) => {
  const { client } = await withQueue(t);
  class Hidden {
    #id = 1;
    get id() {
      return this.#id;
    }
  }
  for (const value of [new FormData(), new URLSearchParams("a=b"), /a/, new Hidden(), new Map()]) {
    await assert.rejects(client.send("q", { value }), { name: "TypeError", message: /in the field value/ });
  }
  await client.send("q", [{}, [], Object.create(null), new Date(), new URL("http://a"), null]);
  class Filter {
    matches() {}
  }
  await client.send("q", { filter: new Filter(), bytes: new Uint8Array() });
});

test("an error in a payload is sent as its name and message, or as its own fields", async (t) => {
  const spool = await withQueue(t);
  const errors = [new RangeError("too far"), AbortSignal.abort().reason, Object.assign(new Error("a"), { code: 7 })];
  await spool.client.send("q", { id: 1, errors });
  assert.deepEqual((await spool.sent("q"))[0].data, {
    id: 1,
    errors: [
      { name: "RangeError", message: "too far" },
      { name: "AbortError", message: errors[1].message },
      { code: 7 },
    ],
  });
});
