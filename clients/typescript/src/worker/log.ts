// What a worker has to say beside errors. A log that fails must not end the process.

import { writeSync } from "node:fs";
import { format } from "node:util";

const LINE = "spoolraft: queue %s: %s";
const STDERR = 2;

export function log(level: "info" | "warn", queue: string, text: string): void {
  Promise.resolve()
    .then(() => console[level](LINE, queue, text))
    .catch(() => {});
}

/** It works while the application's event loop is blocked, which the console of another thread does not. */
export function logDirectly(queue: string, text: string): void {
  try {
    writeSync(STDERR, `${format(LINE, queue, text)}\n`);
  } catch {
    // The stream is closed or full.
  }
}
