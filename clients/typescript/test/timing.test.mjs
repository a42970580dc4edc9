// Delivery times, priorities, and running a message now.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, scripted, stored, withQueue } from "./rig.mjs";

const deliverAt = new Date(Date.now() + 400 * 24 * 3600_000);

test("every kind of send carries both options", async (t) => {
  const spool = await withQueue(t);
  const { client } = spool;
  const options = { deliverAt, priority: 7 };
  await client.createTopic("t");
  await client.subscribe("t", "q");
  await client.createQueue("source");
  await client.sendBatch("source", [{ payload: "x" }, { payload: "x" }]);
  await client.send("q", "x", options);
  await client.send("q", "x", { ...options, attributes: { large: "x".repeat(3000) } });
  await client.publish("t", "x", options);
  await client.sendBatch("q", [{ payload: "x", ...options }]);
  await client.publishBatch("t", [{ payload: "x", ...options }]);
  await client.ackAndSend(await client.receive("source"), "q", "x", options);
  await client.ackAndPublish(await client.receive("source"), "t", "x", options);
  assert.deepEqual(
    (await client.listMessages("q")).map(({ visibleAt, priority }) => ({ deliverAt: new Date(visibleAt), priority })),
    Array(7).fill(options),
  );
});

test("a higher priority goes first, and a past time means now", async (t) => {
  const { client } = await withQueue(t);
  await client.sendBatch("q", [{ payload: "bulk" }, { payload: "urgent", priority: 9, deliverAt: new Date(0) }]);
  const received = await client.receiveBatch("q", 2);
  assert.deepEqual(
    received.map(({ text, priority }) => `${text} ${priority}`),
    ["urgent 9", "bulk 0"],
  );
});

test("a schedule takes a priority, but no time", async (t) => {
  const { client } = await withQueue(t);
  await assert.rejects(client.putSchedule("poll", { everyMs: 1000, queue: "q", deliverAt }), /deliverAt is unknown/);
  assert.equal((await client.putSchedule("poll", { everyMs: 1000, queue: "q", priority: 4 })).priority, 4);
  assert.equal((await client.receive("q")).priority, 4);
});

test("runNow ends a backoff and keeps the retry count", async (t) => {
  const { client } = await withQueue(t);
  await client.send("q", "x");
  await client.nack(await client.receive("q"), { delayMs: 3600_000 });
  const [{ handle }] = await client.listMessages("q", { handles: true });
  await client.runNow(handle);
  assert.equal((await client.receive("q")).retries, 1);
});

test("a mistake is rejected before any request", async (t) => {
  const { url, requests } = await scripted(t, (_, response) => stored(response));
  for (const [options, message] of [
    [{ deliverAt: deliverAt.getTime() }, /must be a valid Date/],
    [{ deliverAt: "2030-01-01T09:00:00" }, /must be a valid Date/],
    [{ deliverAt: new Date("soon") }, /must be a valid Date/],
    [{ deliverAt: new Date(1000 * deliverAt) }, /milliseconds/],
    [{ deliverAt, delayMs: 5 }, /either delayMs or deliverAt/],
    ...[10, -1, 1.5, true, "5", null].map((priority) => [{ priority }, /integer from 0 to 9/]),
  ]) {
    await assert.rejects(connect(url).send("q", "x", options), { name: "TypeError", message });
  }
  assert.equal(requests.length, 0);
});

test("no rejected option is dropped, and none is sent needlessly", async (t) => {
  const spool = await withQueue(t);
  await spool.client.send("q", "x");
  const delivery = await spool.client.receive("q");
  const { url } = await scripted(t, ({ headers }, response) => {
    if (!headers["spooler-deliver-at"] && !headers["spooler-priority"]) return stored(response);
    response.writeHead(400).end(JSON.stringify({ message: "The header is unknown.", kind: "unknown_header" }));
  });
  const client = connect(url);
  await client.send("q", "x", { priority: 0 });
  for (const options of [{ deliverAt }, { priority: 1 }]) {
    await assert.rejects(client.send("q", "x", options), { name: "RefusedError" });
    await assert.rejects(client.ackAndSend(delivery, "q", "x", options), { name: "RefusedError" });
  }
});
