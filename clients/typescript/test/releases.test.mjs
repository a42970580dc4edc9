// Programs written against the latest release still compile: its names, members and signatures are kept.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const require = createRequire(import.meta.url);
const root = join(import.meta.dirname, "..");
const tsc = join(root, "node_modules/.bin/tsc");
const read = (...path) => readFileSync(join(...path), "utf8");

const linesOf = (file) => read(root, "../../test/support/releases", file).trimEnd().split("\n");

const [, commit] = linesOf("releases.txt").at(-1).split(" ");
const deliberateBreaks = linesOf("breaks.txt").filter((line) => line.startsWith("typescript: "));

/** Copies declarations without their private members, which would make two versions of a class incompatible. */
function copyPublic(from, to, edit = (text) => text) {
  cpSync(from, to, { recursive: true });
  for (const file of readdirSync(to, { recursive: true }).filter((name) => name.endsWith(".d.ts"))) {
    writeFileSync(join(to, file), edit(read(to, file).replace(/^ +(#private|private |protected ).*\n/gm, "")));
  }
}

/** A Worker and a Client have private members, so a program can pass only today's. The classes are still compared. */
const withTodaysArguments = (text) =>
  text
    .replace("...workers: Worker<", '...workers: import("../../now/index.js").Worker<')
    .replace("constructor(client: Client<", 'constructor(client: import("../../now/index.js").Client<');

/** Returns the lines of a program that compiles only if an entry point still offers what the released one did. */
function comparison(entry, declarations, values) {
  const listed = [...declarations.matchAll(/^export (?:type )?\{(.*)\}/gm)].map((match) => match[1]);
  const declared = [...declarations.matchAll(/^export (?:interface|type|declare class) (\w+)/gm)].map((m) => m[1]);
  const types = [...listed, ...declared].join().match(/\b[A-Z]\w*/g);
  return [
    `import * as was from "./was/${entry}.js";`,
    `import * as now from "./now/${entry}.js";`,
    // An argument's type may become wider, and a result's type narrower.
    "type Related<A, B> = [A] extends [B] ? true : [B] extends [A] ? true : false;",
    ...values.map((name) => `export const value_${name}: typeof was.${name} = now.${name};`),
    ...types.map((name) => `export const members_${name}: keyof now.${name} = {} as keyof was.${name};`),
    ...types.map((name) => `export const type_${name}: Related<was.${name}, now.${name}> = true;`),
  ];
}

/** Compares the release in dir with today's declarations after an edit. It returns the breaks and the compiler's errors. */
function compare(dir, edit) {
  copyPublic(join(dir, "dist"), join(dir, "check/was"), withTodaysArguments);
  copyPublic(join(root, "dist"), join(dir, "check/now"), edit);
  const programs = {};
  for (const entry of ["index", "testing"]) {
    const values = Object.keys(require(join(dir, `dist/${entry}.js`)));
    programs[entry] = comparison(entry, read(dir, `dist/${entry}.d.ts`), values);
    writeFileSync(join(dir, `check/${entry}.ts`), programs[entry].join("\n"));
  }
  const config = { extends: "../tsconfig.json", compilerOptions: { rootDir: ".", noEmit: true }, include: ["*.ts"] };
  writeFileSync(join(dir, "check/tsconfig.json"), JSON.stringify(config));
  const { stdout, stderr } = spawnSync(tsc, ["--project", "."], { cwd: join(dir, "check"), encoding: "utf8" });
  const errors = stdout + stderr;

  // An error outside the comparison's lines stands for itself.
  const describe = (error) => {
    const [, entry, line] = error.match(/^(index|testing)\.ts\((\d+),/) ?? [];
    const name = programs[entry]?.[line - 1].match(/\bwas\.(\w+)/)?.[1];
    return name ? `typescript: ${name} of ${entry}.js is gone or has changed` : error;
  };
  return { breaks: [...new Set(errors.match(/^\S.*/gm)?.map(describe))].sort(), errors };
}

const archive = spawnSync("git", ["archive", commit, "."], { cwd: root, maxBuffer: 1 << 26 });
const skip = archive.status !== 0 && "the release is not in the Git history: run git fetch --unshallow";

test("the names of the latest release are kept", { skip }, (t) => {
  const dir = mkdtempSync(join(tmpdir(), "spoolraft-release-"));
  t.after(() => rmSync(dir, { recursive: true }));
  execFileSync("tar", ["-x", "-C", dir], { input: archive.stdout });
  symlinkSync(join(root, "node_modules"), join(dir, "node_modules"));
  execFileSync(tsc, ["--project", dir]);

  const { exports } = JSON.parse(read(root, "package.json"));
  assert.deepEqual({ ...exports, ...JSON.parse(read(dir, "package.json")).exports }, exports);
  const { breaks, errors } = compare(dir);
  const advice = `test/support/releases/breaks.txt must have exactly these lines for TypeScript:\n${breaks.join("\n")}`;
  assert.deepEqual(breaks, deliberateBreaks.sort(), `${advice}\n\n${errors}`);

  // The comparison must notice the loss of a function, a type, a method and an optional field.
  const owners = {
    runWorkers: "runWorkers",
    DrainOptions: "DrainOptions",
    ackAndSend: "Client",
    concurrency: "WorkerOptions",
  };
  for (const [lost, owner] of Object.entries(owners)) {
    const changed = compare(dir, (text) => text.replaceAll(lost, "renamed"));
    assert.match(changed.errors, new RegExp(lost));
    assert.match(changed.breaks.join("\n"), new RegExp(`^typescript: ${owner} of `, "m"));
  }
});
