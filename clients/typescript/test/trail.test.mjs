import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, proxy, scripted, withQueue } from "./rig.mjs";

test("a message keeps its stable id and leaves a trail", async (t) => {
  const spool = await withQueue(t);
  const { client } = spool;
  await client.createQueue("dead");
  await client.updateQueue("q", { deadLetterQueue: "dead" });
  await client.send("q", "order", { dedupKey: "für Müller" });
  const [sent] = await spool.sent("q");
  const first = await client.receive("q");
  await client.fail(first);
  const letter = await client.receive("dead");
  assert.deepEqual(
    [letter.stableId, letter.firstId, letter.firstCreatedAt],
    [sent.stableId, first.id, first.createdAt],
  );

  await client.ack(letter);
  for (const lookup of [{ id: first.id }, { dedupKey: "für Müller" }]) {
    const { items, publishes } = await client.find(lookup);
    assert.deepEqual(
      items.map(({ queue, ended }) => `${queue} ${ended}`),
      ["q dead-lettered", "dead acked"],
    );
    assert.deepEqual(publishes, []);
  }
  await assert.rejects(client.find({}), /either/);
});

test("a missing stable id is an error", async (t) => {
  const { url } = await scripted(t, (_, response) => response.setHeader("Spooler-Message-Id", "1-1").end("x"));
  const message = await connect(url).inspect("handle");
  assert.throws(() => message.stableId, /without a stable id/);
});

test("coalescing counts, and warns once", async (t) => {
  const { client } = await withQueue(t);
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  await client.createQueue("index", { coalesce: "debounce", deadLetterQueue: "q" });
  for (const group of ["doc", "doc", undefined, undefined]) await client.send("index", "edit", { group });
  const { stats } = await client.getQueue("index");
  assert.deepEqual([stats.replacedTotal, stats.ungroupedTotal, mock.callCount()], [1, 2, 1]);
});

test("a retried cancellation spares a later send", async (t) => {
  const spool = await withQueue(t);
  const send = async (group) => (await spool.client.send("q", "x", { group })).id;
  const [running, second, other, third] = [await send("a"), await send("a"), await send("b"), await send("a")];
  await spool.client.receive("q");
  let later;
  const { url } = await proxy(t, spool, async (_, request) => {
    if (later || !request.url.endsWith("/discard")) return false;
    later = await send("a");
    return true;
  });
  const client = spool.connect(url);
  await assert.rejects(client.cancelGroup("q", undefined), /group must be text/);
  assert.deepEqual(await client.cancelGroup("q", "a"), { cancelled: [second], running: [running], changed: [third] });
  const ids = async (group) => (await client.listMessages("q", { group })).map(({ id }) => id);
  assert.deepEqual([await ids("a"), await ids("b")], [[running, later], [other]]);
});

test("a cancellation stays within its tenant", async (t) => {
  const { client } = await withQueue(t);
  const send = async (tenant) => (await client.send("q", "x", { tenant, group: "g" })).id;
  const [unnamed, named] = [await send(undefined), await send("a"), await send("b")];
  await assert.rejects(client.cancelGroup("q", "g", { tenat: "a" }), /tenat is unknown/);
  assert.deepEqual((await client.cancelGroup("q", "g", { tenant: "a" })).cancelled, [named]);
  assert.deepEqual((await client.cancelGroup("q", "g")).cancelled, [unnamed]);
});
