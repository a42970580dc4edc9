import { constants } from "node:os";
import { now, setTimeout } from "../time.js";
import type { Worker } from "./worker.js";

const SAME_STOP_WITHIN = 500; // npm and timeout(1) pass on a signal that the process group has already got.
const ABORT_FOR = 3000; // A second signal leaves this long for releasing messages.

/**
 * Runs workers until SIGTERM, SIGINT or SIGHUP, and resolves after their graceful shutdown. A second signal releases
 * their messages at once and ends the process. If one worker cannot continue, all stop and its error is thrown.
 */
// biome-ignore lint/suspicious/noExplicitAny: Each worker may have its own payload type.
export async function runWorkers(...workers: Worker<any, any>[]): Promise<void> {
  let signalledAt = Infinity;
  let exit: (() => never) | undefined;
  const stop = () => {
    for (const worker of workers) void worker.stop();
  };
  const onSignal = (signal: NodeJS.Signals) => {
    signalledAt = Math.min(signalledAt, now());
    stop();
    if (exit || now() <= signalledAt + SAME_STOP_WITHIN) return;
    exit = () => process.exit(128 + constants.signals[signal]);
    setTimeout(exit, ABORT_FOR);
    for (const worker of workers) worker.abort();
  };

  const signals: NodeJS.Signals[] = ["SIGTERM", "SIGINT"];
  if (process.listenerCount("SIGHUP") === 0) signals.push("SIGHUP"); // Some programs reload on it.
  for (const signal of signals) process.on(signal, onSignal);
  for (const worker of workers) worker.onFatal = stop;
  const runs = workers.map((worker) => worker.run());
  await Promise.all(runs.map((run) => run.catch(stop)));
  exit?.();
  for (const signal of signals) process.off(signal, onSignal);
  await Promise.all(runs);
}
