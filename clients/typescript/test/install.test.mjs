import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { withQueue } from "./rig.mjs";

const root = join(import.meta.dirname, "..");

const program = `
import { Client, type Delivery, runWorkers, Worker } from "spoolraft";
import { testSpool } from "spoolraft/testing";

interface Queues { q: { id: number }; mails: { to: string } }
const client = new Client<Queues>();
const worker = new Worker(client, "q", ({ data }) => {
  console.log(data.id.toFixed(1), typeof testSpool);
  void worker.stop();
});
void client.send("q", { id: 7 }).then(() => runWorkers(worker));

export async function onlyCompiled(mail: Delivery<Queues["mails"]>) {
  await client.ackAndSend(mail, "q", { id: mail.data.to.length });
  await (await testSpool<Queues>()).drain("mails", ({ data }) => data.to);
  (await (await testSpool<Queues>()).sent("mails")).push(mail);
  await mail.report((await client.sendAndWait<{ total: number }>("q", { id: 1 })).data.total.toFixed());
  await client.ack(mail, { result: (await client.status((await client.cancel(mail)).id)).progress?.bytes });
  // @ts-expect-error The payload belongs to another queue.
  await client.send("q", mail.data);
  // @ts-expect-error So does this one.
  await client.putSchedule("s", { cron: "@daily", queue: "q", payload: mail.data });
  // @ts-expect-error So does the handler.
  new Worker(client, "q", onlyCompiled);
  // @ts-expect-error The queue is unknown.
  await client.receive("typo");
}`;

test("the packed package has its types, and works with import, with require and without its thread", async (t) => {
  const spool = await withQueue(t);
  const cwd = await mkdtemp(join(tmpdir(), "spoolraft-"));
  t.after(() => rm(cwd, { recursive: true }));
  const run = (file, ...args) => promisify(execFile)(file, args, { cwd, env: { ...process.env, ...spool.env } });

  // Packing builds the package, so it uses a copy that no other test is loading.
  const copy = join(cwd, "copy");
  for (const name of ["package.json", "tsconfig.json", "src"]) {
    await cp(join(root, name), join(copy, name), { recursive: true });
  }
  await symlink(join(root, "node_modules"), join(copy, "node_modules"));
  const archive = (await run("npm", "pack", "--silent", copy)).stdout.trim();
  await mkdir(join(cwd, "node_modules/spoolraft"), { recursive: true });
  await run("tar", "-xzf", archive, "-C", "node_modules/spoolraft", "--strip-components", "1");

  for (const name of ["app.mts", "app.cts"]) await writeFile(join(cwd, name), program);
  const flags = ["--strict", "--lib", "es2022", "--module", "node16", "--typeRoots", join(root, "node_modules/@types")];
  await run(join(root, "node_modules/.bin/tsc"), ...flags, "app.mts", "app.cts");
  for (const name of ["app.mjs", "app.cjs"]) {
    assert.deepEqual(await run(process.execPath, name), { stdout: "7.0 function\n", stderr: "" });
  }

  await rm(join(cwd, "node_modules/spoolraft/dist/worker/spoolraft-thread.js")); // A bundler leaves it out.
  assert.match((await run(process.execPath, "app.cjs")).stderr, /mark spoolraft as external/);
  assert.equal((await spool.stats()).ackedTotal, 3);
});

test("the manifest for Git URLs describes the same package", async () => {
  const own = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  const git = JSON.parse(
    (await readFile(join(root, "../../package.json"), "utf8")).replaceAll("clients/typescript/", ""),
  );
  for (const field of Object.keys(own)) {
    if (!["description", "repository", "type", "scripts"].includes(field)) assert.deepEqual(git[field], own[field]);
  }
});
