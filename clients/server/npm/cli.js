#!/usr/bin/env node
// Runs this platform's program, passes signals on to it, and ends as it does.
const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const { binaryPath } = require("./index.js");

const child = spawn(binaryPath(), process.argv.slice(2), { stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.on(signal, () => child.kill(signal));
}
child.on("exit", (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
