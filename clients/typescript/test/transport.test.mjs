import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { Agent } from "node:http";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { createServer } from "node:tls";
import { block, connect, itemsOf, scripted, stored, until } from "./rig.mjs";

const keyed = { dedupKey: "k" };
const healthy = (t) => scripted(t, (_, response) => stored(response));

test("a send with neither a key nor a ticket fails over only if it certainly had no effect", async (t) => {
  const cases = [
    [503, { "Retry-After": "1" }, '{"message": "No leader."}', undefined],
    [503, {}, '{"message": "A gateway timed out."}', "OutcomeUnknownError"],
    [500, {}, '{"message": "Unconfirmed."}', "OutcomeUnknownError"],
    [502, {}, "null", "OutcomeUnknownError"],
    [200, {}, "<h1>Sign in</h1>", "OutcomeUnknownError"],
    [307, { Location: "/elsewhere" }, "", "OutcomeUnknownError"],
    [507, {}, '{"message": "Full."}', "RefusedError"],
  ];
  for (const [status, headers, body, name] of cases) {
    const first = await scripted(t, (_, response) => response.writeHead(status, headers).end(body));
    const second = await healthy(t);
    const result = await connect([first.url, second.url])
      .send("q", "a")
      .catch((error) => error);
    assert.deepEqual(
      [status, result.name, first.requests.length, second.requests.length],
      [status, name, 1, name ? 0 : 1],
    );
  }
});

test("a failed TLS handshake has sent nothing", async (t) => {
  const client = connect((await healthy(t)).url.replace("http", "https"), { retryForMs: 0 });
  await assert.rejects(client.send("q", "a"), { name: "UnavailableError" });
});

test("an untrusted certificate is reported after one attempt at each node", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "spoolraft-"));
  t.after(() => rmSync(directory, { recursive: true }));
  execFileSync(process.env.SPOOLRAFT_BINARY, ["cert", "dev", "certs"], { cwd: directory, stdio: "ignore" });
  const [key, cert] = ["tls.key", "tls.crt"].map((name) => readFileSync(join(directory, "certs/n1", name)));
  const server = createServer({ key, cert });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const nodes = ["a", "b"].map((path) => `https://127.0.0.1:${server.address().port}/${path}`);
  await assert.rejects(connect(nodes).send("q", "a"), {
    name: "UnavailableError",
    message: /after 2 attempts.*certificate/,
  });
});

test("a request is written to a socket that connects only afterward, as those of HTTP mocks do", async (t) => {
  const { url } = await healthy(t);
  t.mock.method(Agent.prototype, "createConnection", ({ port, host }) => {
    const real = createConnection(port, host);
    const socket = new Duplex({
      read() {},
      write(piece, _, done) {
        socket.emit("connect");
        real.write(piece, done);
      },
    });
    t.after(() => real.destroy());
    real.on("data", (piece) => socket.push(piece));
    return Object.assign(socket, { connecting: true, setTimeout() {}, setKeepAlive() {}, unref() {} });
  });
  await connect(url, { retryForMs: 0 }).send("q", "a");
});

test("an unknown outcome survives a later rejection", async (t) => {
  const { url } = await scripted(t, (_, response, count) =>
    response.writeHead(count === 1 ? 500 : 507).end('{"message": "No."}'),
  );
  await assert.rejects(connect(url).send("q", "a", keyed), { name: "OutcomeUnknownError", status: 507 });
});

test("a node that hangs or breaks off is left, also during a large upload", async (t) => {
  const begin = (response, then) => response.writeHead(200).write("{", then);
  for (const fault of [() => {}, begin, (response) => begin(response, () => response.destroy())]) {
    const first = await scripted(t, (_, response) => fault(response));
    const client = connect([first.url, (await healthy(t)).url], { timeoutMs: 300 });
    assert.equal((await client.send("q", Buffer.alloc(1 << 20), keyed)).id, "1-1");
  }
});

test("a large upload outlasts the timeout while the node responds to probes", async (t) => {
  let upload;
  const { url } = await scripted(t, ({ method }, response, count) => {
    if (method === "POST") upload = response;
    else response.end();
    if (count === 6) stored(upload);
  });
  assert.equal((await connect(url, { timeoutMs: 4000 }).send("q", Buffer.alloc(1 << 20))).id, "1-1");
});

test("an abort says what became of the send", async (t) => {
  const controller = new AbortController();
  const { url, requests } = await scripted(t, () => controller.abort("enough"));
  for (const name of ["OutcomeUnknownError", "UnavailableError"]) {
    await assert.rejects(connect(url).send("q", "a", { ...keyed, signal: controller.signal }), {
      name,
      cause: "enough",
    });
  }
  assert.equal(requests.length, 1);
});

test("a blocked event loop is not a timeout", async (t) => {
  const { url } = await scripted(t, (_, response) => {
    stored(response);
    block(1500);
  });
  assert.equal((await connect(url, { timeoutMs: 1000 }).send("q", "a")).id, "1-1");
});

test("a connection that closed while the event loop was busy is not used", async (t) => {
  const { url, server, requests } = await healthy(t);
  const client = connect(url);
  for (let i = 0; i < 3; i++) {
    await client.send("q", "a");
    server.closeAllConnections();
    block(50);
  }
  assert.equal(requests.length, 3);
});

test("a batch repeats only the items that are safe to repeat, at the next node", async (t) => {
  const items =
    (...statuses) =>
    (_, response) =>
      response.end(Buffer.from([1, 3, statuses.length, ...statuses.flatMap(outcome)]));
  const outcome = (status) => {
    const rest = status < 300 ? [1, 1, 1] : [8, 0, 0, 0];
    return [rest.length + 2, (status & 0x7f) | 0x80, status >> 7, ...rest];
  };
  const [first, second] = [await scripted(t, items(201, 500, 500, 503)), await scripted(t, items(200, 201))];
  const messages = [{ payload: "a" }, { payload: "b" }, { payload: "c", ...keyed }, { payload: "d" }];
  const { results } = await connect([first.url, second.url])
    .sendBatch("q", messages)
    .catch((error) => error);
  assert.deepEqual(
    results.map((result) => result.name ?? result.duplicate),
    [false, "OutcomeUnknownError", true, false],
  );
  assert.deepEqual(
    itemsOf(second.requests[0].body).map((item) => item.toString().at(-1)),
    ["c", "d"],
  );
});

test("writes move to the leader, and back when it fails", async (t) => {
  const follower = await scripted(t, (_, response) => stored(response, { "Spooler-Leader": "false" }));
  const leader = await scripted(t, ({ method }, response) =>
    method === "HEAD" ? response.writeHead(200, { "Spooler-Leader": "true" }).end() : response.destroy(),
  );
  const client = connect([follower.url, leader.url]);
  const writes = () => leader.requests.filter(({ method }) => method === "POST").length;
  await until(async () => (await client.send("q", "a", keyed)) && writes() > 0);
  await client.send("q", "a", keyed);
  assert.equal(writes(), 1);
});

test("a burst of requests takes turns, and one that is aborted while it waits was not sent", async (t) => {
  let held = [];
  const node = await scripted(t, (_, response) => (held ? held.push(response) : stored(response)));
  const client = connect(node.url, { timeoutMs: 600_000, retryForMs: Infinity });
  const sends = Array.from({ length: 300 }, (_, i) => client.send(`q${i}`, ""));
  const controller = new AbortController();
  const last = client.send("q", "last", { signal: controller.signal });
  await until(() => held.length >= 256);
  controller.abort();
  await assert.rejects(last, { name: "UnavailableError", message: /waited behind others/ });
  assert.equal(held.length, 256);
  for (const response of held) stored(response);
  held = undefined;
  await Promise.all(sends);
  assert.equal(node.requests.length, 300);
});

test("one timeout leaves all idle connections", async (t) => {
  const dead = new Set();
  const held = [];
  const { url } = await scripted(t, ({ socket }, response, count) => {
    if (count > 3) return dead.has(socket) || stored(response);
    dead.add(socket);
    if (held.push(response) === 3) for (const each of held) stored(each);
  });
  const client = connect(url, { timeoutMs: 2000 });
  await Promise.all(["a", "b", "c"].map((queue) => client.send(queue, "")));
  await assert.rejects(client.send("q", "d"), { name: "OutcomeUnknownError" });
  await client.send("q", "e");
});

test("a second timeout keeps the new connections", async (t) => {
  const sockets = new Set();
  let silent = false;
  const { url } = await scripted(t, ({ socket }, response) => {
    sockets.add(socket);
    if (!silent) stored(response);
  });
  const client = connect(url, { timeoutMs: 2000 });
  for (let round = 0; round < 2; round++) {
    await Promise.all(["a", "b", "c"].map((queue) => client.send(queue, "")));
    silent = true;
    await assert.rejects(client.send("q", "d"), { name: "OutcomeUnknownError" });
    silent = false;
  }
  const opened = sockets.size;
  await client.send("q", "e");
  assert.equal(sockets.size, opened);
});

test("existOk changes nothing if it cannot learn the losses", async (t) => {
  const answers = [
    [404, '{"message": "No route."}'],
    [403, ""],
    [405, ""],
    [502, ""],
    [200, "<h1>Sign in</h1>"],
    [200, "{}"],
    [200, '{"update": ""}'],
  ];
  for (const [status, body] of answers) {
    const { url, requests } = await scripted(t, ({ method }, response) => {
      if (method === "PUT") response.writeHead(409).end('{"message": "It exists.", "kind": "queue_exists"}');
      else response.writeHead(status).end(body);
    });
    const creation = connect([url], { retryForMs: 0 }).createQueue("q", { dedupWindowSeconds: 60 }, { existOk: true });
    await assert.rejects(creation, { message: /was not changed.*updateQueue/ });
    assert.deepEqual(new Set(requests.map(({ method }) => method)), new Set(["PUT", "POST"]));
  }
});
