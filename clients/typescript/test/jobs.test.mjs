import assert from "node:assert/strict";
import { test } from "node:test";
import { OutcomeUnknownError } from "spoolraft";
import { until, withQueue } from "./rig.mjs";

async function failIntoDead(client, tenants) {
  await client.createQueue("dead");
  await client.updateQueue("q", { deadLetterQueue: "dead" });
  await client.sendBatch(
    "q",
    tenants.map((tenant) => ({ payload: "x", tenant })),
  );
  const deliveries = await client.receiveBatch("q", tenants.length);
  await client.settleBatch(deliveries.map((delivery) => ({ delivery, op: "fail" })));
  await until(async () => (await client.listMessages("dead", { limit: 1000 })).length === tenants.length);
}

test("a redrive reports what it moved and skipped", async (t) => {
  const { client } = await withQueue(t);
  await failIntoDead(client, ["a", "b", "b"]);
  await client.send("dead", "has no origin");
  await assert.rejects(client.redriveQueue("dead", { tenant: undefined }), TypeError);
  assert.equal((await client.redriveQueue("dead", { tenant: "b", perSecond: 10 })).done, 2);
  const { done, skipped } = await client.redriveQueue("dead");
  assert.deepEqual([done, skipped, (await client.listMessages("q")).length], [1, 1, 3]);
});

test("a redrive outlives its call, and many tenants are purged during it", async (t) => {
  const { client } = await withQueue(t);
  const tenants = Array.from({ length: 200 }, (_, i) => `customer${i}`);
  await failIntoDead(client, [...tenants, ...Array(200).fill("other")]);
  const redrive = client.redriveQueue("dead", { perSecond: 1, signal: AbortSignal.timeout(2000) });
  await assert.rejects(redrive, OutcomeUnknownError);
  await assert.rejects(client.purgeQueue("dead"), { kind: "job_running" });
  const remove = async (tenant) =>
    (await client.purgeQueue("dead", { tenant })) + (await client.purgeQueue("q", { tenant }));
  assert.deepEqual(await Promise.all(tenants.map(remove)), Array(tenants.length).fill(1));
});
