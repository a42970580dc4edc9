// Usage: node compare.mjs BINARY [--rows backlog,results] [--jobs N] [--seconds N] [--rounds N] [--slots N]
//
// Compares the TypeScript client with BullMQ. The rows of backlog.mjs take --jobs, and those of results.mjs --seconds.

import { parseArgs } from "node:util";
import { compareBacklogs } from "./backlog.mjs";
import { compareResults } from "./results.mjs";
import { stopAll } from "./servers.mjs";

const comparisons = { backlog: compareBacklogs, results: compareResults };
const option = (value) => ({ type: "string", default: String(value) });
const options = {
  rows: option(Object.keys(comparisons)),
  jobs: option(12_000),
  seconds: option(3),
  rounds: option(3),
  slots: option(100),
};
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [jobs, seconds, rounds, concurrency] = [values.jobs, values.seconds, values.rounds, values.slots].map(Number);

for (const name of values.rows.split(",")) {
  if (!Object.hasOwn(comparisons, name)) throw new Error(`--rows takes ${options.rows.default}, but not ${name}`);
  await comparisons[name]({ binary: positionals[0], jobs, seconds, rounds, concurrency });
  stopAll();
}
process.exit();
