// A worker with a fast handler leases messages ahead, and gives back what it cannot start soon.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Worker } from "spoolraft";
import { decodeDeliveries } from "../dist/binary.js";
import { forward, itemsOf, scripted, seeded, startBlocking, until, withQueue } from "./rig.mjs";

const numbered = (length) => Array.from({ length }, (_, i) => ({ payload: String(i) }));

/** Replaces the payload of a batch's first item, which must be short enough for a length of one byte. */
function withFirstPayload(batch, payload, text) {
  const [item] = itemsOf(batch);
  const start = item.byteOffset - batch.byteOffset;
  const replaced = Buffer.concat([item.subarray(0, -payload.length), Buffer.from(text)]);
  const parts = [batch.subarray(0, start - 1), Buffer.of(replaced.length), replaced];
  return Buffer.concat([...parts, batch.subarray(start + item.length)]);
}

/**
 * Returns a spool with a backlog, and a proxy for its worker, which records the `leases` and the `mostAhead` that was
 * asked for. The payload `odd` replaces the first one of the first long response, so that prefetched messages wait
 * behind it.
 */
async function backlog(t, length, odd) {
  const spool = await withQueue(t);
  await spool.client.sendBatch("q", numbered(length));
  const seen = { leases: [], mostAhead: 0 };
  let unplaced = odd;
  const { url } = await scripted(t, async (request, response) => {
    const { status, headers, body } = await forward(spool, request);
    const isGrant = request.url.includes("recv-batch") && status === 200;
    if (!isGrant) return response.writeHead(status, headers).end(body);
    const items = decodeDeliveries(body);
    seen.leases.push(...items.map(({ lease }) => lease));
    seen.mostAhead = Math.max(seen.mostAhead, request.headers["spoolraft-ahead"] ?? 0);
    const batch = unplaced && items.length >= 8 ? withFirstPayload(body, items[0].body, unplaced) : body;
    if (batch !== body) unplaced = undefined;
    delete headers["content-length"];
    response.writeHead(status, headers).end(batch);
  });
  return { ...spool, seen, proxied: spool.connect(url), env: { ...spool.env, SPOOLER_API: url } };
}

/** Runs a worker until `left` messages remain. */
async function drain(spool, handler, options, left = 0) {
  const worker = new Worker(spool.proxied, "q", handler, options);
  const running = worker.run();
  await until(async () => (await spool.stats()).total === left).finally(() => worker.stop());
  await running;
}

describe("prefetching", { concurrency: true }, () => {
  test("keeps the order and the concurrency", async (t) => {
    const spool = await backlog(t, 300);
    const started = [];
    let running = 0;
    let most = 0;
    const handler = async ({ lease }) => {
      started.push(lease);
      running++;
      most = Math.max(most, running);
      await setImmediate();
      running--;
    };
    await drain(spool, handler, { concurrency: 3 });
    assert.deepEqual([most, spool.seen.mostAhead > 0], [3, true]);
    assert.deepEqual(
      started,
      spool.seen.leases.filter((lease) => started.includes(lease)),
    );
  });

  test("can be turned off", async (t) => {
    const spool = await backlog(t, 20);
    await drain(spool, () => {}, { concurrency: 2, prefetch: false });
    assert.equal(spool.seen.mostAhead, 0);
    assert.throws(() => new Worker(spool.client, "q", () => {}, { prefetch: 10 }), /true or false/);
  });

  test("gives a slow handler nothing ahead", async (t) => {
    const spool = await backlog(t, 8);
    await drain(spool, () => setTimeout(60), { concurrency: 2 });
    assert.equal(spool.seen.mostAhead, 0);
  });

  test("releases what waits behind a slow job, without using a retry", async (t) => {
    const spool = await backlog(t, 300, "slow");
    const retries = [];
    await drain(spool, async (delivery) => {
      retries.push(delivery.retries);
      if (delivery.text === "slow") await until(async () => (await spool.stats()).pending === 1);
    });
    assert.deepEqual(retries, Array(300).fill(0));
    assert((await spool.stats()).releasedTotal >= 7);
  });

  test("releases what waits at shutdown, and starts none of it", async (t) => {
    const spool = await backlog(t, 300, "stop");
    const started = [];
    const worker = new Worker(spool.proxied, "q", ({ text }) => {
      started.push(text);
      if (text === "stop") void worker.stop();
    });
    await worker.run();
    const { ackedTotal, releasedTotal, visible } = await spool.stats();
    assert.deepEqual([started.at(-1), ackedTotal, visible], ["stop", started.length, 300 - started.length]);
    assert(releasedTotal >= 7);
  });

  test("leaves the messages behind a blocked event loop to other workers", async (t) => {
    const spool = await backlog(t, 300, "block");
    const child = startBlocking(t, spool, { concurrency: 4 });
    await until(() => child.printed.includes("block"));
    const taken = [];
    await drain(spool, ({ text }) => taken.push(text), {}, 1);
    child.stdin.end();
    await spool.client.send("q", "last");
    await until(() => child.printed.includes("last"));
    const ran = [...child.printed.trim().split(" "), ...taken];
    assert.deepEqual([ran.length, new Set(ran).size], [301, 301]);
  });

  test("starts or releases each message, and never both", async (t) => {
    const spool = await backlog(t, 400);
    const random = seeded(1);
    const started = [];
    await drain(spool, async ({ data }) => {
      started.push(data);
      if (random() < 0.02) await setTimeout(230 + 90 * random()); // The next ones start just when they are due back.
    });
    assert.deepEqual([started.length, new Set(started).size], [400, 400]);
  });

  for (const maxRetries of [0, 2]) {
    test(`fails nothing that has not run when it is killed, with ${maxRetries} retries`, async (t) => {
      const spool = await withQueue(t, { maxRetries, leaseTimeoutSeconds: 5 });
      await spool.client.sendBatch("q", numbered(200).toSpliced(100, 1, { payload: "kill" }));
      // If every crash used an attempt of each prefetched message, the last would fail them.
      for (let attempt = 0; attempt <= maxRetries; attempt++) {
        await once(startBlocking(t, spool, {}), "exit");
        await until(async () => (await spool.stats()).pending === 0);
      }
      const failed = await spool.client.listMessages("q", { state: "failed", handles: true });
      const payloads = await Promise.all(failed.map(async ({ handle }) => (await spool.client.inspect(handle)).text));
      assert.deepEqual(payloads, ["kill"]);
    });
  }
});
