// A suspect's last attempt runs alone in its process. The tests in this process share its gate, so they take turns.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, test } from "node:test";
import { Gate } from "../dist/worker/gate.js";
import { forward, routeOf, scripted, startWorker, until, withQueue } from "./rig.mjs";

const isUnguard = (request) => routeOf(request) === "renew" && !request.headers.prefer;
const carriesAck = (request) => routeOf(request) === "ack" || request.body.includes('"ack"');

/**
 * Returns a spool with a second queue, "suspects", whose messages a proxy calls guarded. `intercept` sees each request
 * first, and may return a status and an error kind with which to refuse it.
 */
async function withSuspects(t, intercept = () => {}, aloneMs = 3_600_000) {
  const spool = await withQueue(t);
  await spool.client.createQueue("suspects");
  const { url, requests } = await scripted(t, async (request, response) => {
    const refusal = await intercept(request);
    if (refusal) return response.writeHead(refusal.status).end(JSON.stringify({ message: "No.", kind: refusal.kind }));
    const { status, headers, body } = await forward(spool, request);
    if (request.url.includes("/suspects/")) headers["spoolraft-alone-ms"] = aloneMs;
    response.writeHead(status, headers).end(body);
  });
  const started = [];
  const ends = {};
  const handler = ({ text }) => {
    started.push(text);
    ends[text] = Promise.withResolvers();
    return ends[text].promise;
  };
  const renewals = () => requests.filter((request) => routeOf(request) === "renew" || request.body.includes('"renew"'));
  return {
    ...spool,
    requests,
    started,
    work: (queue, options) => startWorker(t, spool.connect(url), queue, handler, options),
    finish: (text) => ends[text].resolve(),
    /** Sends a message, and waits until its worker has held it for long enough to renew it. */
    async hold(queue, text) {
      const count = () => renewals().length;
      await spool.client.send(queue, text);
      await until(async () => (await spool.client.getQueue(queue)).stats.visible === 0);
      const before = count();
      await until(() => count() > before);
    },
  };
}

describe("the gate", { concurrency: true }, () => {
  test("calls guarded jobs one at a time, and skips those that have left", () => {
    const gate = new Gate();
    const called = [];
    const turns = [0, 1, 2].map((number) => ({ onAlone: () => called.push(number) }));
    for (const turn of turns) gate.lineUp(turn);
    gate.end(turns[1]);
    assert.deepEqual(called, [0]);
    gate.end(turns[0]);
    assert.deepEqual([gate.closed, called], [true, [0, 2]]);
  });

  test("keeps a fatal job from failing a healthy one of another queue", async (t) => {
    const settings = { maxRetries: 1, leaseTimeoutSeconds: 2 };
    const spool = await withQueue(t, settings);
    await spool.client.createQueue("fatal", settings);
    await spool.client.send("q", "healthy");
    await spool.client.send("fatal", "fatal");
    // Each handler goes on only when the other's message is leased or done, and the fatal one is then quicker.
    const source = `
      import { setTimeout } from "node:timers/promises";
      import { Client, runWorkers, Worker } from "spoolraft";
      const client = new Client();
      async function meet(queue) {
        for (;; await setTimeout(20)) {
          const { visible, delayed } = (await client.getQueue(queue)).stats;
          if (visible + delayed === 0) return;
        }
      }
      const healthy = ({ retries }) => meet("fatal").then(() => setTimeout(retries === 0 ? 60_000 : 500));
      const fatal = () => meet("q").then(() => process.kill(process.pid, "SIGKILL"));
      await runWorkers(new Worker(client, "q", healthy), new Worker(client, "fatal", fatal));`;
    const env = { ...process.env, ...spool.env };
    const statsOf = (queues) => Promise.all(queues.map(async (queue) => (await spool.client.getQueue(queue)).stats));
    const both = async (done) => (await statsOf(["q", "fatal"])).every(done);
    const isOver = ({ total, failed }) => total === failed;
    while (!(await both(isOver))) {
      const child = spawn(process.execPath, ["--input-type=module", "-e", source], { env, stdio: "ignore" });
      const exited = once(child, "exit");
      await until(() => child.signalCode || both(isOver)).finally(() => child.kill("SIGKILL"));
      await exited;
      await until(() => both(({ pending }) => pending === 0));
    }
    const [healthy, fatal] = await statsOf(["q", "fatal"]);
    assert.deepEqual([healthy.ackedTotal, healthy.failed, fatal.failed], [1, 0, 1]);
  });

  describe("of this process", { concurrency: false }, () => {
    test("runs a guarded job alone, from when its attempt counts until it is settled", async (t) => {
      const seen = {};
      const spool = await withSuspects(t, async (request) => {
        if (isUnguard(request)) seen.atUnguard = [...spool.started];
        const settlesSuspect = carriesAck(request) && spool.started.at(-1) === "suspect";
        if (!settlesSuspect) return;
        await spool.hold("q", "latest");
        seen.atAck = [...spool.started];
      });
      const workers = [spool.work("q", { concurrency: 3, leaseMs: 2000 }), spool.work("suspects", { timeoutMs: 1000 })];
      await spool.hold("q", "running");
      await spool.hold("suspects", "suspect");
      await spool.hold("q", "behind");
      assert.deepEqual([spool.started, seen], [["running"], {}]);
      spool.finish("running");
      await until(() => spool.started.length === 2);
      spool.finish("suspect");
      await until(() => spool.started.length === 4);
      assert.deepEqual(seen, { atUnguard: ["running"], atAck: ["running", "suspect"] });
      assert.deepEqual([spool.started.slice(2), workers.flatMap(({ errors }) => errors)], [["behind", "latest"], []]);
      spool.finish("behind");
      spool.finish("latest");
    });

    test("releases what waits at a shutdown, and opens again", async (t) => {
      const spool = await withSuspects(t);
      spool.work("q", { concurrency: 2, leaseMs: 2000 });
      const guarding = spool.work("suspects");
      await spool.hold("q", "running");
      await spool.hold("suspects", "suspect");
      await guarding.stop();
      await spool.client.send("q", "next");
      await until(() => spool.started.length === 2);
      const [{ state, retries }] = await spool.client.listMessages("suspects");
      assert.deepEqual([spool.started, state, retries], [["running", "next"], "visible", 0]);
      assert(!spool.requests.some(isUnguard));
      spool.finish("running");
      spool.finish("next");
    });

    test("does not start a guarded job whose lease is gone, and opens again", async (t) => {
      const spool = await withSuspects(t, (request) => isUnguard(request) && { status: 410, kind: "stale_token" });
      const guarding = spool.work("suspects");
      spool.work("q");
      await spool.client.send("suspects", "suspect");
      await until(() => guarding.errors.length > 0);
      await spool.client.send("q", "next");
      await until(() => spool.started.length > 0);
      assert.deepEqual(spool.started, ["next"]);
      spool.finish("next");
    });

    test("runs a guarded job that misses its turn beside the others, where it does not count", async (t) => {
      const spool = await withSuspects(t, undefined, 1);
      spool.work("q", { leaseMs: 2000 });
      spool.work("suspects", { leaseMs: 2000 });
      await spool.hold("q", "running");
      await spool.hold("suspects", "suspect");
      await until(() => spool.started.length === 2);
      assert(!spool.requests.some(isUnguard));
      spool.finish("running");
      spool.finish("suspect");
    });

    test("guards a job again before it opens", async (t) => {
      const spool = await withSuspects(t, undefined, 1);
      spool.work("q");
      spool.work("suspects");
      await spool.client.send("suspects", "suspect");
      await until(() => spool.started.length === 1);
      await spool.client.send("q", "next");
      await until(() => spool.started.length === 2);
      const renewals = spool.requests.filter((request) => routeOf(request) === "renew");
      assert.deepEqual(renewals.slice(0, 2).map(isUnguard), [true, false]);
      spool.finish("suspect");
      spool.finish("next");
    });
  });
});
