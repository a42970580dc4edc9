// Waiting for messages to end.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { connect, proxy, routeOf, scripted, until, withQueue } from "./rig.mjs";

const KEEPS = { resultRetentionSeconds: 3600 };
const skip = process.env.TEST_TIER === "ci" && "needs TEST_TIER=all: starts its own nodes, or takes seconds";

async function finish(client, queue, result) {
  await client.ack(await client.receive(queue), { result });
}

/** Acks `count` messages, each with its payload as the result. */
async function echo(client, count) {
  for (let left = count; left > 0;) {
    const deliveries = await client.receiveBatch("q", 300);
    await client.settleBatch(deliveries.map((delivery) => ({ delivery, op: "ack", result: delivery.text })));
    left -= deliveries.length;
  }
}

test("a repeat with the key gets the first result, and so does a wait by the key", async (t) => {
  const { client, stats } = await withQueue(t, KEEPS);
  const dedupKey = "März";
  const [first] = await Promise.all([client.sendAndWait("q", 1, { dedupKey }), finish(client, "q", "first")]);
  const later = [await client.sendAndWait("q", 2, { dedupKey }), await client.wait({ queue: "q", dedupKey })];
  for (const { id, text } of later) assert.deepEqual([id, text], [first.id, "first"]);
  assert.equal((await stats()).addedTotal, 1);
});

test("an invalid reference fails only its own wait", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const sent = await client.send("q", "x");
  await Promise.all([
    client.wait(sent),
    assert.rejects(client.wait({ queue: "q", dedupKey: "unknown" }), { kind: "message_not_found" }),
    assert.rejects(client.wait("no id"), { name: "RefusedError", status: 400 }),
    assert.rejects(client.wait(undefined), TypeError),
    assert.rejects(client.wait({ queue: "q", dedupKey: undefined }), TypeError),
    finish(client, "q"),
  ]);
  await assert.rejects(client.waitAll([sent, "999999-1"]), { kind: "message_not_found" });
  await assert.rejects(client.status("999999-1"), { kind: "message_not_found" });
  assert.deepEqual(await client.waitAll([]), []);
});

test("a timeout leaves the message and the other waits alone, and its error resumes the wait", async (t) => {
  const { client } = await withQueue(t, KEEPS);
  const signal = AbortSignal.timeout(60);
  const sent = await client.send("q", "x");
  const patient = client.wait(sent);
  const error = await client.wait(sent, { signal }).catch((error) => error);
  assert.deepEqual([error.name, error.cause], ["UnfinishedError", signal.reason]);
  assert.match(error.message, new RegExp(`message ${sent.id} .* left alone\\. To resume`));
  await assert.rejects(client.waitAll([sent], { signal }), { name: "UnfinishedError", ref: sent });
  await finish(client, "q", "late");
  assert.deepEqual([(await client.wait(error.ref)).text, (await patient).text], ["late", "late"]);
});

test("a wait continues from the latest stage, and keeps the first id", async (t) => {
  const spool = await withQueue(t, KEEPS);
  const { client } = spool;
  await client.createQueue("next", KEEPS);
  const [sent, ...others] = await client.sendBatch("q", Array(3).fill({ payload: "x" }));
  const next = await client.ackAndSend(await client.receive("q"), "next", "x");
  await finish(client, "q");
  const waits = [sent, ...others].map((message) => client.wait(message));
  await waits[1];
  // The deletion ends the third wait, so the first needs a new request.
  await Promise.all([client.deleteQueue("q"), assert.rejects(waits[2], { name: "UnsuccessfulError" })]);
  await finish(client, "next", "done");
  const { id, lastId, text } = await waits[0];
  assert.deepEqual([id, lastId, text], [sent.id, next.id, "done"]);
});

test("a wait keeps its process alive, and an abandoned one does not", async (t) => {
  const { client, env } = await withQueue(t, KEEPS);
  const [awaited, abandoned] = await client.sendBatch("q", [{ payload: "a" }, { payload: "b" }]);
  const source = `
    import { Client } from "spoolraft";
    const client = new Client();
    const signal = AbortSignal.timeout(100);
    for (const wait of [client.wait("${abandoned.id}", { signal }), client.waitAll(["${abandoned.id}"], { signal })]) {
      wait.catch((error) => console.log(error.name));
    }
    client.wait("${awaited.id}").then(({ text }) => {
      console.log(text);
      client.wait("${abandoned.id}", { signal: AbortSignal.timeout(100) }).catch(() => {});
    });`;
  const options = { env: { ...process.env, ...env }, timeout: 15_000 }; // A long poll would take longer.
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "-e", source], options);
  await once(run.child.stdout, "data");
  await finish(client, "q", "done");
  assert.deepEqual((await run).stdout.split("\n").sort(), ["", "UnfinishedError", "UnfinishedError", "done"]);
});

test("the waits of a failed request are retried together, beyond retryForMs", async (t) => {
  const spool = await withQueue(t, KEEPS);
  const sent = await spool.client.sendBatch("q", Array(50).fill({ payload: "x" }));
  await echo(spool.client, sent.length);
  const { url, requests } = await proxy(t, spool, (count) => count <= 2);
  const client = spool.connect(url, { retryForMs: 1 });
  await Promise.all(sent.map((message) => client.wait(message)));
  assert.deepEqual(requests.map(routeOf), ["wait", "wait", "wait"]);
});

test("a result that no node can read yet is asked for again", { skip }, async (t) => {
  const unreadable = { status: 503, kind: "result_unreadable", message: "Retry." };
  const { url } = await scripted(t, (_request, response, count) => {
    const item = count === 1 ? unreadable : { status: 200, id: "1-1", state: "succeeded", result: "x" };
    response.end(JSON.stringify({ items: [item] }));
  });
  assert.equal((await connect(url).wait("1-1")).text, "x");
});

test("thousands of waits use few connections, and hold up no send", { skip }, async (t) => {
  const spool = await withQueue(t, KEEPS);
  const messages = Array.from({ length: 2500 }, (_, payload) => ({ payload }));
  const sent = await spool.client.sendBatch("q", messages);
  const { url, server } = await proxy(t, spool, () => false);
  const client = spool.connect(url);
  const waits = [];
  for (const message of sent) {
    waits.push(client.wait(message));
    await setImmediate();
  }
  const connections = await promisify(server.getConnections).call(server);
  assert(connections < 100, `${connections} connections`);
  const joins = sent.slice(0, 300).map((message) => client.waitAll([message]));
  const all = client.waitAll(sent);
  await client.send("q", "meanwhile", { delayMs: 3600_000, signal: AbortSignal.timeout(15_000) });
  await echo(spool.client, sent.length);
  for (const statuses of [await Promise.all(waits), await all]) {
    assert.deepEqual(
      statuses.map(({ data }) => ({ payload: data })),
      messages,
    );
  }
  await Promise.all(joins);
});

/** Starts nodes whose admin key is "test", and returns their processes by their URLs. */
async function startCluster(t, size) {
  const listeners = Array.from({ length: 3 * size }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map((listener) => once(listener, "listening")));
  const addresses = listeners.map((listener) => `127.0.0.1:${listener.address().port}`);
  await Promise.all(listeners.map((listener) => once(listener.close(), "close")));
  const [http, peer, gossip] = [0, 1, 2].map(() => addresses.splice(0, size));
  const directory = mkdtempSync(join(tmpdir(), "spoolraft-"));
  const keys = join(directory, "keys");
  writeFileSync(keys, "test\n", { mode: 0o600 });
  const nodes = new Map();
  t.after(() => {
    for (const node of nodes.values()) node.kill("SIGKILL");
    rmSync(directory, { recursive: true, maxRetries: 5 });
  });
  for (const [i, address] of http.entries()) {
    const own = ["--node-id", `n${i}`, "--data", join(directory, `n${i}`), "--http", address];
    const cluster = ["--peer", peer[i], "--gossip", gossip[i], "--join", gossip.join(), "--expect", String(size)];
    const args = ["serve", "--keys", keys, ...own, ...cluster];
    nodes.set(`http://${address}`, spawn(process.env.SPOOLRAFT_BINARY, args, { stdio: "ignore" }));
  }
  return nodes;
}

test("a wait outlasts the kill of the leader at which it waits", { skip }, async (t) => {
  const nodes = await startCluster(t, 3);
  const urls = [...nodes.keys()];
  await connect(urls).createQueue("q", KEEPS, { existOk: true });
  const headers = { Authorization: "Bearer test" };
  let leader;
  await until(async () => {
    for (const url of urls) {
      const response = await fetch(`${url}/v1/features`, { method: "HEAD", headers }).catch(() => {});
      if (response?.headers.get("Spooler-Leader") === "true") leader = url;
    }
    return leader;
  });
  const client = connect([leader, ...urls.filter((url) => url !== leader)]);
  const sent = await client.send("q", "x");
  const waits = Promise.all([client.wait(sent), client.waitAll([sent])]);
  const delivery = await client.receive("q");
  nodes.get(leader).kill("SIGKILL");
  await client.ack(delivery, { result: "survived" });
  const [one, [other]] = await waits;
  assert.deepEqual([one.text, other.text], ["survived", "survived"]);
});

test("a send-only API key waits and cancels with its result tokens", { skip }, async (t) => {
  const urls = [...(await startCluster(t, 1)).keys()];
  const admin = connect(urls);
  await admin.createQueue("q", KEEPS, { existOk: true });
  const apiKey = randomUUID();
  const created = await fetch(`${urls[0]}/v1/keys/${createHash("sha256").update(apiKey).digest("hex")}`, {
    method: "PUT",
    headers: { Authorization: "Bearer test" },
    body: JSON.stringify({ name: "shop", scopes: ["send"] }),
  });
  assert.equal(created.status, 201);
  const sender = connect(urls, { apiKey });
  const [alone] = await Promise.all([sender.sendAndWait("q", "x"), finish(admin, "q", "mine")]);
  assert.equal(alone.text, "mine");
  await assert.rejects(sender.wait(alone.id), { status: 403 });
  const [first, second] = await Promise.all([sender.send("q", "a"), sender.send("q", "b")]);
  assert.equal((await sender.cancel(first)).state, "cancelled");
  assert.equal((await sender.cancel(second.resultToken)).state, "cancelled");
});
