// How long a worker's leases last, how it renews them, and what it says about long jobs.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { format } from "node:util";
import { Requests } from "../dist/requests.js";
import { Prefetch } from "../dist/worker/prefetch.js";
import { forward, proxy, routeOf, scripted, startBlocking, startWorker, until, withQueue } from "./rig.mjs";

const untilCancelled = ({ signal }) => once(signal, "abort");

/** Returns a spool, with a client whose requests are recorded. */
async function watched(t, settings) {
  const spool = await withQueue(t, settings);
  const { url, requests } = await proxy(t, spool, () => false);
  const made = (route) => requests.filter((request) => routeOf(request) === route);
  return { ...spool, proxied: spool.connect(url), made };
}

describe("leases", { concurrency: true }, () => {
  test("are brief for a fast worker, until a job turns out to be long", async (t) => {
    const spool = await watched(t, { leaseTimeoutSeconds: 3600 });
    await spool.client.sendBatch("q", [{ payload: "quick" }, { payload: "long" }]);
    startWorker(t, spool.proxied, "q", (job) => job.text === "long" && untilCancelled(job), { prefetch: false });
    await until(async () => {
      const [pending] = await spool.client.listMessages("q", { state: "pending" });
      return spool.made("renew").length > 0 && Date.parse(pending.leaseExpiresAt) > Date.now() + 1800_000;
    });
    const [first, second] = spool.made("recv-batch").map(({ headers }) => headers.prefer);
    assert.equal(first, "wait-for-rate-limit, guard-last-attempt");
    assert.equal(second, "wait-for-rate-limit, brief-lease, guard-last-attempt");
    assert.equal(spool.made("renew")[0].headers.prefer, "guard-last-attempt");
  });

  test("are not brief if the worker has a length of its own", async (t) => {
    const spool = await watched(t);
    await spool.client.send("q", "quick");
    startWorker(t, spool.proxied, "q", () => {}, { leaseMs: 60_000 });
    await until(() => spool.made("recv-batch").length > 1);
    assert.doesNotMatch(spool.made("recv-batch")[1].headers.prefer, /brief-lease/);
  });

  test("are not brief while jobs usually take a second", () => {
    const prefetch = new Prefetch(1, false);
    prefetch.noteJob(1000);
    assert.equal(prefetch.fast, false);
    prefetch.noteJob(0);
    assert.equal(prefetch.fast, true);
  });

  for (const leaseTimeoutSeconds of [0, 3600]) {
    test(`of ${leaseTimeoutSeconds} seconds share one renewal, which tells the handlers of a purge`, async (t) => {
      const spool = await watched(t, { leaseTimeoutSeconds });
      await spool.client.sendBatch("q", Array(3).fill({ payload: "long" }));
      const jobs = [];
      startWorker(t, spool.proxied, "q", (job) => jobs.push(job) && new Promise(() => {}), { concurrency: 3 });
      await until(() => jobs.length === 3);
      await spool.client.purgeQueue("q");
      await until(() => jobs.every(({ cancelReason }) => cancelReason === "lost"));
      const renewals = spool.made("settle-batch").filter(({ body }) => body.includes('"renew"'));
      assert(renewals.length > 0 && renewals.every(({ headers }) => headers.prefer === "guard-last-attempt"));
      assert(spool.made("renew").length <= 1); // The first message arrives alone.
    });
  }

  test("of one batch each get their own deadline", () => {
    const items = [
      { status: 410, message: "The lease is gone.", kind: "stale_token" },
      { status: 204 },
      { status: 204, leaseExpiresAt: "2030-01-01T00:00:30Z" },
      { status: 204, leaseExpiresAt: "2030-01-01T00:00:10Z" },
    ];
    const { read } = new Requests("default").renewals(["a", "b", "c", "d"], {});
    const body = JSON.stringify({ items });
    const deadlines = (headers) => read({ began: 5, headers, body }).map(({ deadline }) => deadline);
    assert.deepEqual(deadlines({ "spooler-lease-remaining-ms": "30000" }), [undefined, Infinity, 30_005, 10_005]);
    assert.deepEqual(deadlines({}), [undefined, Infinity, Infinity, Infinity]);
  });

  test("that cannot be renewed are reported once", async (t) => {
    const spool = await withQueue(t, { leaseTimeoutSeconds: 4, maxRetries: 0 });
    await spool.client.send("q", "long");
    const { url, requests } = await scripted(t, async (request, response) => {
      if (routeOf(request) === "renew") return response.writeHead(403).end('{"message": "No.", "kind": "forbidden"}');
      const { status, headers, body } = await forward(spool, request);
      response.writeHead(status, headers).end(body);
    });
    const worker = startWorker(t, spool.connect(url), "q", untilCancelled);
    await until(async () => (await spool.stats()).failed === 1);
    assert(requests.filter((request) => routeOf(request) === "renew").length > 2);
    assert.equal(worker.errors.filter(({ message }) => message.includes("could not be renewed")).length, 1);
  });

  test("that a handler outlasts are logged at growing intervals", async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    const spool = await withQueue(t, { leaseTimeoutSeconds: 2 });
    const { id } = await spool.client.send("q", "long");
    const worker = startWorker(t, spool.client, "q", untilCancelled);
    const line = new RegExp(`^spoolraft: queue q: The handler of message ${id} has been running for (\\d+) s\\.$`);
    const times = () => warn.mock.calls.flatMap((call) => line.exec(format(...call.arguments))?.slice(1) ?? []);
    await until(() => times().length >= 2);
    const [first, second] = times().map(Number);
    assert(first >= 1 && second >= 2 * first - 1 && second > first, `It logged at ${times()} seconds.`);
    assert.deepEqual(worker.errors, []);
  });

  test("that a handler outlasts are logged while it blocks the event loop", async (t) => {
    const spool = await withQueue(t);
    await spool.client.send("q", "block");
    const child = startBlocking(t, spool, { leaseMs: 2000 });
    let logged = "";
    child.stderr.on("data", (piece) => {
      logged += piece;
    });
    await until(() => logged.includes("has been running for"));
    child.stdin.end();
  });
});
