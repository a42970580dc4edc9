// A real server for each test, and a scripted one for what it never does.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { Client } from "spoolraft";
import { testSpool } from "spoolraft/testing";

/** Returns a spool with the queue "q". */
export async function withQueue(t, settings) {
  const spool = await testSpool(t);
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

/** Starts a proxy that forwards every request, and passes the response on unless `lose` says otherwise. */
export function proxy(t, { url }, lose) {
  return scripted(t, async (request, response, count) => {
    const { method, headers, body } = request;
    const real = await fetch(url + request.url, { method, headers, body: body.length > 0 ? body : undefined });
    const bytes = Buffer.from(await real.arrayBuffer());
    if (await lose(count, request)) response.destroy();
    else response.writeHead(real.status, Object.fromEntries(real.headers)).end(bytes);
  });
}

export function stored(response, headers) {
  response.writeHead(201, { "Spooler-Message-Id": "1-1", ...headers }).end();
}

export function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
