// The workers' thread connects as the application does, and runs none of its code.

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import tls from "node:tls";
import { promisify } from "node:util";
import { Worker } from "spoolraft";
import { withQueue } from "./rig.mjs";

function scratch(t) {
  const directory = mkdtempSync(join(tmpdir(), "spoolraft-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Runs a program that sends a message and handles it, and returns what it prints. */
async function roundTrip(env, { flags = [], setup = "" } = {}) {
  const source = `${setup}
    const { Client, Worker } = require("spoolraft");
    const client = new Client();
    const onError = (error) => console.log(error.message) ?? process.exit(1);
    const worker = new Worker(client, "q", () => void worker.stop(), { onError });
    client.send("q", "a").then(() => worker.run());`;
  const run = promisify(execFile)(process.execPath, [...flags, "-e", source], { env: { ...process.env, ...env } });
  return (await run).stdout;
}

test("a preloaded module runs once", async (t) => {
  const { env } = await withQueue(t);
  const preload = join(scratch(t), "preload.cjs");
  writeFileSync(preload, 'require("node:fs").writeSync(1, "loaded");');
  for (const flag of ["--require", "--import"]) {
    assert.equal(await roundTrip({ ...env, NODE_OPTIONS: `${flag} "${preload}" --max-old-space-size=500` }), "loaded");
  }
});

test("the thread has the application's defaults for TLS", async (t) => {
  const spool = await withQueue(t);
  const cwd = scratch(t);
  execFileSync(process.env.SPOOLRAFT_BINARY, ["cert", "dev", "certs"], { cwd, stdio: "ignore" });
  const [key, cert, ca] = ["tls.key", "tls.crt", "ca.crt"].map((name) => join(cwd, "certs/n1", name));
  const versions = new Set();
  const server = tls.createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (socket) => {
    versions.add(socket.getProtocol());
    pipeline(socket, connect(new URL(spool.url).port, "127.0.0.1"), socket, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const untrusting = { ...spool.env, SPOOLER_API: `https://127.0.0.1:${server.address().port}` };
  const env = { ...untrusting, NODE_EXTRA_CA_CERTS: ca };
  const flags = ["--tls-max-v1.2"];
  await roundTrip(env, { flags });
  await roundTrip(env, { setup: 'tls.DEFAULT_MAX_VERSION = "TLSv1.2";' });
  await roundTrip({ ...untrusting, SSL_CERT_FILE: ca, NODE_OPTIONS: "--tls-max-v1.2 --use-openssl-ca" });
  const wrap = `const create = tls.createSecureContext;
    tls.createSecureContext = (options) => create({ ...options, ca: ${JSON.stringify(readFileSync(ca, "utf8"))} });`;
  await roundTrip(untrusting, { flags, setup: wrap });
  const setup = `tls.setDefaultCACertificates([${JSON.stringify(readFileSync(ca, "utf8"))}]);`;
  await roundTrip(untrusting, { flags, setup });
  assert.deepEqual([...versions], ["TLSv1.2"]);
});

test("run fails if the thread ends, and the next worker gets a new one", async (t) => {
  const { client, stats } = await withQueue(t);
  await client.sendBatch("q", [{ payload: "a" }, { payload: "b" }]);
  const started = once(process, "worker");
  const endThread = async () => (await started)[0].terminate();
  await assert.rejects(new Worker(client, "q", endThread, { onError() {} }).run(), /thread ended/);
  const next = new Worker(client, "q", () => void next.stop());
  await next.run();
  assert.equal((await stats()).ackedTotal, 1);
});
