// Sends without a key, which the cluster recognizes by the name of their call.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { forward, scripted, until, withQueue } from "./rig.mjs";

const CALL = "spoolraft-call";

/** Returns a client whose proxy applies one step to each send, and lets the later ones pass. */
async function meddled(t, spool, steps, denials = 0) {
  const calls = [];
  const waits = [];
  let asked = 0;
  const respond = async (request, response) => {
    const { method, headers } = request;
    const isSend = method === "POST";
    const step = isSend ? steps[calls.push(headers[CALL]) - 1] : undefined;
    if (isSend) waits.push(headers["spoolraft-waited-ms"] > 0);
    if (step === "413") return response.writeHead(413).end();
    if (step === "forget") headers[CALL] = "ticket=1-0; id=unrecorded";
    if (step === "strip") delete headers[CALL];
    const real = await forward(spool, request);
    if (!isSend && ++asked <= denials) delete real.headers["spoolraft-ticket"];
    return step === "lose" ? response.destroy() : response.writeHead(real.status, real.headers).end(real.body);
  };
  const { url } = await scripted(t, respond, { features: true });
  return { client: spool.connect(url), calls, waits };
}

for (const [steps, keyed, error] of [
  ["lose lose", false],
  ["forget lose", false],
  ["lose forget", false, "OutcomeUnknownError"],
  ["lose strip", false, "OutcomeUnknownError"],
  ["lose forget", true],
  ["lose strip", true],
]) {
  test(`a call ${keyed ? "with" : "without"} keys is stored once after: ${steps}`, async (t) => {
    const spool = await withQueue(t);
    const key = (dedupKey) => (keyed ? { dedupKey } : {});
    const single = await meddled(t, spool, steps.split(" "));
    const batch = await meddled(t, spool, steps.split(" "));
    const messages = ["a", "b", "c"].map((name) => ({ payload: "same", ...key(name) }));
    const results = [
      await single.client.send("q", "same", key("single")).catch((failure) => failure),
      ...(await batch.client.sendBatch("q", messages).catch((failure) => failure.results)),
    ];
    assert.deepEqual(
      results.map((result) => result.name ?? result.duplicate),
      Array(4).fill(error ?? keyed),
    );
    assert.equal((await spool.stats()).total, 4);
  });
}

test("a retry says how long its call has waited", async (t) => {
  const { client, waits } = await meddled(t, await withQueue(t), ["lose"]);
  await client.send("q", "");
  assert.deepEqual(waits, [false, true]);
});

test("calls reuse a session and stay apart", async (t) => {
  const { client, calls } = await meddled(t, await withQueue(t), []);
  assert.notEqual((await client.send("q", "same")).id, (await client.send("q", "same")).id);
  const [first, second] = calls.map((call) => call.split("session=")[1]);
  assert.equal(second, first.replace("number=1", "number=2"));
});

test("the parts of a batch keep their positions", async (t) => {
  const spool = await withQueue(t);
  const { client } = await meddled(t, spool, ["lose", "413"]);
  const results = await client.sendBatch("q", Array(9).fill({ payload: "same" }));
  assert.deepEqual([new Set(results.map(({ id }) => id)).size, (await spool.stats()).total], [9, 9]);
});

test("an unnamed attempt is not repeated, and a denial is brief", async (t) => {
  const { client, calls } = await meddled(t, await withQueue(t), ["lose"], 1);
  await assert.rejects(client.send("q", "a"), { name: "OutcomeUnknownError" });
  assert.deepEqual(calls, [undefined]);
  await until(async () => (await client.send("q", "b")) && calls.at(-1));
  assert(calls.length < 25);
});

const skip = process.env.TEST_TIER === "ci" && "needs TEST_TIER=all: runs every case of faults test";

test("a producer without keys passes the fault test", { skip }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "spoolraft-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const sent = join(directory, "sent");
  writeFileSync(sent, "order-1\norder-2\norder-3\norder-4\n");
  const producer = `
    import { createInterface } from "node:readline";
    import { Client } from "spoolraft";
    const client = new Client();
    for await (const line of createInterface(process.stdin)) await client.send(process.env.SPOOLER_QUEUE, line);`;
  const flags = ["--sent", sent, "--parallel", "--outage", "1s"];
  const command = [process.execPath, "--input-type=module", "--eval", producer];
  await promisify(execFile)(process.env.SPOOLRAFT_BINARY, ["faults", "test", ...flags, "--", ...command]);
});
