// All workers of a process share one thread for their engines. It ends with the last of them.

import { join } from "node:path";
import { type MessagePort, Worker as Thread } from "node:worker_threads";
import { describe } from "../errors.js";
import { Engine } from "./engine.js";
import { networkDefaults, threadFlags } from "./network.js";
import type { Plan } from "./protocol.js";

let shared: { started: Promise<Thread>; users: number } | undefined;

/** Waits for `event`, but rejects if the thread ends first. */
function whileAlive(thread: Thread, event: Promise<unknown>): Promise<void> {
  return new Promise((resolve, reject) => {
    const onExit = (code: number) => reject(new Error(`The worker's thread ended with the exit code ${code}.`));
    thread.on("error", reject).on("exit", onExit);
    void event.then(() => {
      thread.off("error", reject).off("exit", onExit);
      resolve();
    });
  });
}

async function start(): Promise<Thread> {
  // The application's flags and NODE_OPTIONS would run its loaders and instrumentation a second time.
  const options = { execArgv: threadFlags(), env: { ...process.env, NODE_OPTIONS: "" } };
  const thread = new Thread(join(__dirname, "spoolraft-thread.js"), options);
  await whileAlive(thread, new Promise((resolve) => thread.once("message", resolve)));
  return thread.setMaxListeners(0);
}

/** Runs an engine that talks through `port`, until `done` resolves. It rejects if the thread ends. */
export async function runEngine(
  plan: Plan,
  port: MessagePort,
  done: Promise<void>,
  warn: (error: Error) => void,
): Promise<void> {
  shared ??= { started: start(), users: 0 };
  const own = shared;
  own.users++;
  const thread = await own.started.catch((cause) => {
    const effect = "The worker's thread could not start, so leases expire if the event loop is blocked.";
    warn(new Error(`${effect} If you use a bundler, mark spoolraft as external. ${describe(cause)}`, { cause }));
  });
  try {
    if (!thread) {
      await Promise.all([new Engine(plan, port).run(), done]);
      return;
    }
    thread.postMessage({ plan, port, defaults: networkDefaults(plan.config.nodes) }, [port]);
    await whileAlive(thread, done);
  } finally {
    if (--own.users === 0) {
      shared = undefined;
      await thread?.terminate();
    }
  }
}
