// Programs written against a released package still compile: its names, members and signatures are kept.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const tsc = join(root, "node_modules/.bin/tsc");
const read = (...path) => readFileSync(join(...path), "utf8");

const releases = read(root, "../../internal/releases/releases.txt")
  .match(/^[^#\s]+ \S+/gm)
  .map((line) => line.split(" "))
  .slice(4); // The first four releases had no TypeScript package.

/** Copies declarations without their private members, which would make two versions of a class incompatible. */
function copyPublic(from, to, edit = (text) => text) {
  cpSync(from, to, { recursive: true });
  for (const file of readdirSync(to, { recursive: true }).filter((name) => name.endsWith(".d.ts"))) {
    writeFileSync(join(to, file), edit(read(to, file).replace(/^ +(#private|private |protected ).*\n/gm, "")));
  }
}

/** A Worker has private members, so a program can pass runWorkers only today's. The class itself is still compared. */
const withTodaysWorkers = (text) =>
  text.replace("...workers: Worker<", '...workers: import("../../now/index.js").Worker<');

/** Returns a program that compiles only if an entry point still offers what the released one did. */
function comparison(entry, declarations) {
  const listed = [...declarations.matchAll(/^export (?:type )?\{(.*)\}/gm)].map((match) => match[1]);
  const declared = [...declarations.matchAll(/^export (?:interface|type|declare class) (\w+)/gm)].map((m) => m[1]);
  const types = [...listed, ...declared].join().match(/\b[A-Z]\w*/g);
  const check = (name) => `
    export const members${name}: keyof now.${name} = {} as keyof was.${name};
    export const type${name}: Related<was.${name}, now.${name}> = true;`;
  return `
    import * as was from "./was/${entry}.js";
    import * as now from "./now/${entry}.js";
    // An argument's type may become wider, and a result's type narrower.
    type Related<A, B> = [A] extends [B] ? true : [B] extends [A] ? true : false;
    export const values: typeof was = now;
    ${types.map(check).join("")}`;
}

/** Compares the release in dir with today's declarations after an edit, and returns the compiler's errors. */
function breaks(dir, edit) {
  copyPublic(join(dir, "dist"), join(dir, "check/was"), withTodaysWorkers);
  copyPublic(join(root, "dist"), join(dir, "check/now"), edit);
  for (const entry of ["index", "testing"]) {
    writeFileSync(join(dir, `check/${entry}.ts`), comparison(entry, read(dir, `dist/${entry}.d.ts`)));
  }
  const config = { extends: "../tsconfig.json", compilerOptions: { rootDir: ".", noEmit: true }, include: ["*.ts"] };
  writeFileSync(join(dir, "check/tsconfig.json"), JSON.stringify(config));
  const { stdout, stderr } = spawnSync(tsc, ["--project", join(dir, "check")], { encoding: "utf8" });
  return stdout + stderr;
}

for (const [name, commit] of releases) {
  const archive = spawnSync("git", ["archive", commit, "."], { cwd: root, maxBuffer: 1 << 26 });
  const skip = archive.status !== 0 && "the release is not in the Git history: run git fetch --unshallow";

  test(`the names of ${name} are kept`, { skip }, (t) => {
    const dir = mkdtempSync(join(tmpdir(), "spoolraft-release-"));
    t.after(() => rmSync(dir, { recursive: true }));
    execFileSync("tar", ["-x", "-C", dir], { input: archive.stdout });
    symlinkSync(join(root, "node_modules"), join(dir, "node_modules"));
    execFileSync(tsc, ["--project", dir]);

    const { exports } = JSON.parse(read(root, "package.json"));
    assert.deepEqual({ ...exports, ...JSON.parse(read(dir, "package.json")).exports }, exports);
    assert.equal(breaks(dir), "");

    // The comparison must notice the loss of a function, a type, a method and an optional field.
    for (const lost of ["runWorkers", "DrainOptions", "ackAndSend", "concurrency"]) {
      const errors = breaks(dir, (text) => text.replaceAll(lost, "renamed"));
      assert.match(errors, new RegExp(lost));
    }
  });
}
