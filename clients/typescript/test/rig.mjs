// A real server for each test, and a scripted one for what it never does.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { Client, Worker } from "spoolraft";
import { testSpool } from "spoolraft/testing";

/** The workers of each test. */
const workers = new WeakMap();

/** Returns a spool with the queue "q". */
export async function withQueue(t, settings) {
  const spool = await testSpool(t);
  // They stop together, and before the test's proxies, so that no poll keeps them waiting.
  t.after(() => Promise.all((workers.get(t) ?? []).map((worker) => worker.stop())));
  await spool.client.createQueue("q", { dedupWindowSeconds: 3600, ...settings });
  return Object.assign(spool, {
    stats: async () => (await spool.client.getQueue("q")).stats,
    connect: (nodes, options) => connect(nodes, { spool: spool.name, ...options }),
  });
}

export function connect(nodes, options) {
  return new Client({ nodes, apiKey: "test", inOrder: true, ...options });
}

export async function until(done) {
  for (const deadline = Date.now() + 120_000; !(await done()); await setTimeout(100)) {
    assert(Date.now() < deadline, `This never became true: ${done}`);
  }
}

/**
 * Starts an HTTP server. `respond` also gets the number of the request, from 1. It gets the requests for a ticket only
 * with `features`. Otherwise they are refused, and not counted.
 */
export async function scripted(t, respond, { features = false } = {}) {
  const requests = [];
  const server = createServer(async (request, response) => {
    request.body = await buffer(request);
    const refuses = request.headers.prefer === "wait-for-ticket" && !features;
    if (refuses) response.writeHead(404).end('{"message": "Not found."}');
    else respond(request, response, requests.push(request));
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${server.address().port}`, requests, server };
}

/** Passes a request of a scripted server to a real one. */
export async function forward({ url }, { method, url: path, headers, body }) {
  const real = await fetch(url + path, { method, headers, body: body.length > 0 ? body : undefined });
  return {
    status: real.status,
    headers: Object.fromEntries(real.headers),
    body: Buffer.from(await real.arrayBuffer()),
  };
}

/** Starts a proxy that forwards every request, and passes the response on unless `lose` says otherwise. */
export function proxy(t, spool, lose) {
  return scripted(t, async (request, response, count) => {
    const { status, headers, body } = await forward(spool, request);
    if (await lose(count, request)) response.destroy();
    else response.writeHead(status, headers).end(body);
  });
}

/** Runs a worker until the end of a test that has called `withQueue`. Its `errors` are those that it has reported. */
export function startWorker(t, client, queue, handler, options) {
  const errors = [];
  const onError = (error) => errors.push(error);
  const worker = new Worker(client, queue, handler, { onError, drainTimeoutMs: 0, ...options });
  void worker.run().catch(onError);
  workers.getOrInsert(t, []).push(worker);
  return Object.assign(worker, { errors });
}

/** Splits a binary batch into its items. */
export function itemsOf(batch) {
  let at = 2;
  const number = () => (batch[at] < 0x80 ? batch[at++] : batch[at++] - 0x80 + 0x80 * number());
  return Array.from({ length: number() }, () => {
    const length = number();
    at += length;
    return batch.subarray(at - length, at);
  });
}

/** Returns the last part of a request's path, such as "renew". */
export function routeOf({ url }) {
  return url.split("?")[0].split("/").at(-1);
}

/**
 * Starts a process whose handler prints each payload. At "block", it blocks the event loop until its input ends.
 * At "wait", it waits for that. At "kill", the process dies.
 */
export function startBlocking(t, { env }, options) {
  const source = `
    import { execSync } from "node:child_process";
    import { writeSync } from "node:fs";
    import { Client, Worker } from "spoolraft";
    let unblock;
    await new Worker(new Client(), "q", async ({ text }) => {
      writeSync(1, text + " ");
      if (text === "wait") await new Promise((resolve) => (unblock = resolve));
      if (text === "kill") process.kill(process.pid, "SIGKILL");
      if (text !== "block") return;
      execSync("cat", { stdio: "inherit" });
      unblock?.();
    }, ${JSON.stringify(options)}).run();`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], { env: { ...process.env, ...env } });
  child.printed = "";
  child.stdout.on("data", (piece) => {
    child.printed += piece;
  });
  t.after(() => child.kill());
  return child;
}

/** Returns a function like Math.random, whose numbers follow from `seed`. */
export function seeded(seed) {
  let count = 0;
  return () => createHash("sha256").update(`${seed} ${count++}`).digest().readUInt32BE() / 2 ** 32;
}

export function stored(response, headers) {
  response.writeHead(201, { "Spooler-Message-Id": "1-1", ...headers }).end();
}

export function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
