// Reading and cancelling a stored message, and what its handler then sees.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { inspect } from "node:util";
import { util } from "chai";
import objectInspect from "object-inspect";
import { Client, Worker } from "spoolraft";
import { proxy, withQueue } from "./rig.mjs";

async function handleOf(client, id) {
  return (await client.find({ id }, { handles: true })).items.at(-1).handle;
}

test("the formatters of Vitest, chai and tape print a client without calling its inspect method", (t) => {
  const client = new Client({ nodes: ["http://unused.invalid"], apiKey: "secret" });
  const method = t.mock.method(Client.prototype, "inspect", () => "called");
  for (const format of [inspect, util.inspect, objectInspect]) {
    assert.match(format(client), /^Client\b.*requests/s);
    assert.doesNotMatch(format(client), /secret/);
  }
  assert.equal(method.mock.callCount(), 0);
});

test("a tenant's delayed job is read and cancelled", async (t) => {
  const { client } = await withQueue(t);
  const attributes = { für: "Müller" };
  const { id } = await client.send("q", { n: 1 }, { delayMs: 3600_000, tenant: "acme", attributes });
  const handle = await handleOf(client, id);
  const job = await client.inspect(handle);
  assert.deepEqual(
    [job.id, job.state, job.tenant, job.data, job.attributes],
    [id, "delayed", "acme", { n: 1 }, attributes],
  );
  await client.cancel(handle);
  assert.equal((await client.find({ id })).items.at(-1).ended, "discarded");
  for (const method of ["inspect", "cancel"]) {
    await assert.rejects(client[method](handle), { name: "RefusedError", kind: "stale_token" });
    await assert.rejects(client[method](undefined), { name: "TypeError", message: /handles: true/ });
  }
});

test("an inspected message has its failure reason", async (t) => {
  const { client } = await withQueue(t);
  const { id } = await client.send("q", "x");
  await client.fail(await client.receive("q"), { reason: "100% + größer" });
  const { state, reason } = await client.inspect(await handleOf(client, id));
  assert.deepEqual([state, reason], ["failed", "100% + größer"]);
});

test("a lost response leaves only a cancellation unknown", async (t) => {
  const spool = await withQueue(t);
  const handle = await handleOf(spool.client, (await spool.client.send("q", "x")).id);
  const { url } = await proxy(t, spool, (count) => count <= 2);
  await assert.rejects(spool.connect(url, { retryForMs: 0 }).inspect(handle), { name: "UnavailableError" });
  await assert.rejects(spool.connect(url).cancel(handle), { name: "OutcomeUnknownError", kind: "stale_token" });
  assert.equal((await spool.stats()).total, 0);
});

for (const [reason, options] of Object.entries({
  shutdown: { drainTimeoutMs: 0 },
  timeout: { timeoutMs: 100 },
  lost: { leaseMs: 3000 },
})) {
  test(`a handler learns that it was cancelled with the reason ${reason}`, async (t) => {
    const { client } = await withQueue(t);
    await client.send("q", "x");
    const seen = [];
    const handler = async (delivery) => {
      const aborted = once(delivery.signal, "abort");
      seen.push(delivery.cancelReason);
      void worker.stop();
      if (reason === "lost") await client.cancel(await handleOf(client, delivery.id));
      await aborted;
      seen.push(delivery.cancelReason);
      delivery.signal.throwIfAborted();
    };
    const worker = new Worker(client, "q", handler, { drainTimeoutMs: Infinity, onError: () => {}, ...options });
    await worker.run();
    assert.deepEqual(seen, [undefined, reason]);
  });
}
