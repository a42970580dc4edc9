import assert from "node:assert/strict";
import { test } from "node:test";
import { NotNowError } from "spoolraft";
import { withQueue } from "./rig.mjs";

test("sent shows one spool's messages and changes nothing", async (t) => {
  const [spool, other] = [await withQueue(t), await withQueue(t)];
  await spool.client.send("q", { id: 1 }, { attributes: { a: "ü" }, group: "g", delayMs: 3600_000 });
  await spool.client.send("q", Buffer.of(255));
  const [first, second] = await spool.sent("q");
  assert.deepEqual(
    [first.data, first.attributes, first.group, second.bytes],
    [{ id: 1 }, { a: "ü" }, "g", Buffer.of(255)],
  );
  assert.equal((await spool.stats()).visible, 1);
  assert.deepEqual(await other.sent("q"), []);
  await other.close();
  await assert.rejects(other.stats(), { kind: "spool_not_found" });
});

test("drain retries without a backoff, even under fake timers, and throws a failed message's first error", async (t) => {
  const spool = await withQueue(t, {
    maxRetries: 2,
    retryBackoff: { initialSeconds: 3600, maxSeconds: 3600 },
    recvRateLimit: { intervalMicros: 50_000, burst: 1 },
  });
  t.mock.timers.enable();
  const handler = ({ data, retries }) => assert(retries >= data, `attempt ${retries}`);
  await spool.client.send("q", 2);
  assert.deepEqual(
    (await spool.drain("q", handler)).map(({ error }) => error?.message),
    ["attempt 0", "attempt 1", undefined],
  );
  await spool.client.send("q", 3);
  await assert.rejects(spool.drain("q", handler), /attempt 0/);
  await spool.client.send("q", "not JSON");
  assert.equal((await spool.drain("q", handler, { allowFailures: true })).length, 1);
});

test("twice repeats each message, also for a handler that settles it", async (t) => {
  const spool = await withQueue(t);
  const { client } = spool;
  await client.createQueue("next");
  await client.sendBatch("q", [{ payload: "careless" }, { payload: "atomic" }]);
  let calls = 0;
  const handler = (delivery) =>
    delivery.text === "atomic" ? client.ackAndSend(delivery, "next", ++calls) : client.send("next", ++calls);
  assert.equal((await spool.drain("q", handler, { twice: true })).length, 4);
  assert.deepEqual(
    (await spool.sent("next")).map(({ data }) => data),
    [1, 2, 3],
  );
  assert.equal((await spool.stats()).ackedTotal, 2);
});

test("drain postpones a message whose handler says not now, and goes on", async (t) => {
  const spool = await withQueue(t, { maxRetries: 0 });
  await spool.client.sendBatch("q", [{ payload: "later" }, { payload: "now" }]);
  const error = new NotNowError(3600_000, "the service is busy");
  const attempts = await spool.drain("q", ({ text }) => text === "later" && Promise.reject(error), { twice: true });
  assert.deepEqual(
    attempts.map((attempt) => attempt.error),
    [error, undefined, undefined],
  );
  const [{ state, retries, reason }] = await spool.sent("q");
  assert.deepEqual([state, retries, reason], ["delayed", 0, "the service is busy"]);
});

test("drain rejects a queue that would never be empty", async (t) => {
  const spool = await withQueue(t, { unlimitedRetries: true });
  await spool.client.send("q", "a");
  await assert.rejects(
    spool.drain("q", () => assert.fail()),
    /delivered 100 times/,
  );
  await spool.client.updateQueue("q", { paused: true });
  await assert.rejects(
    spool.drain("q", () => {}),
    /paused/,
  );
});

test("drain returns after the dead letters have moved and their groups have continued", async (t) => {
  const spool = await withQueue(t);
  await spool.client.createQueue("dead");
  await spool.client.updateQueue("q", { maxRetries: 0, deadLetterQueue: "dead" });
  await spool.client.sendBatch("q", Array(10).fill({ payload: "a", group: "g" }));
  assert.equal((await spool.drain("q", () => assert.fail(), { allowFailures: true })).length, 10);
  assert.equal((await spool.sent("dead")).length, 10);
});

test("a message for later can be seen and run", async (t) => {
  const spool = await withQueue(t);
  const deliverAt = new Date(Date.now() + 30 * 24 * 3600_000);
  await spool.client.send("q", "reminder", { deliverAt, priority: 3 });
  assert.deepEqual(await spool.drain("q", () => {}), []);
  const [{ state, visibleAt, priority }] = await spool.sent("q");
  assert.deepEqual([state, visibleAt, priority], ["delayed", deliverAt, 3]);
  await spool.runNow("q");
  const [{ delivery }] = await spool.drain("q", () => {});
  assert.equal(delivery.text, "reminder");
});
