import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "spoolraft";
import { withQueue } from "./rig.mjs";

const RIGHT = { SPOOLER_API: "http://unused.invalid", SPOOLER_KEY: "k", SPOOLER_SPOOL: "s" };

function typos(name) {
  const found = [...name].flatMap((here, i) => {
    const [before, after] = [name.slice(0, i), name.slice(i + 1)];
    const swapped = before + after.slice(0, 1) + here + after.slice(1);
    return [before + after, before + here + here + after, `${before}Z${after}`, swapped];
  });
  return [name.replace("SPOOLER", "SPOOLRAFT"), name.toLowerCase(), ...found].filter((typed) => typed !== name);
}

test("every near miss of a variable is refused", (t) => {
  const original = process.env;
  t.after(() => {
    process.env = original;
  });
  for (const name of Object.keys(RIGHT)) {
    for (const typed of typos(name)) {
      process.env = { ...RIGHT, [name]: "", [typed]: RIGHT[name] };
      assert.throws(() => new Client(), new RegExp(`${typed} would be ignored. Rename it to ${name}`));
      new Client({ nodes: RIGHT.SPOOLER_API, apiKey: "k", spool: "s" }).close();
    }
  }
  process.env = { SPOOLER_API: RIGHT.SPOOLER_API, SPOOLRAFT_KEYS: "/etc/spoolraft/keys" };
  assert.throws(() => new Client(), /no API key/);
});

test("an edit loses nothing unasked", async (t) => {
  const { client } = await withQueue(t, { dedupWindowSeconds: 60 });
  await client.createTopic("t");
  await client.subscribe("t", "q", { filter: { a: [1] }, snsEnvelope: true });
  await client.subscribe("t", "q", { snsEnvelope: true }, { removeFilter: true });
  await client.putSchedule("s", { cron: "@yearly", queue: "q", payload: "plan 7" });
  for (const edit of [
    (force) => client.updateQueue("q", { dedupWindowSeconds: 61 }, { force }),
    (force) => client.updateTopic("t", { dedupWindowSeconds: 61 }, { force }),
    (replace) => client.subscribe("t", "q", {}, { replace }),
    (replace) => client.putSchedule("s", { cron: "@monthly", queue: "q" }, { replace }),
  ]) {
    await assert.rejects(edit(false), { kind: "would_lose" });
    await edit(true);
  }
});
