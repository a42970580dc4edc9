// All workers of a process share one thread for their engines. It ends with the last of them.

import { once } from "node:events";
import { join } from "node:path";
import { type MessagePort, Worker as Thread } from "node:worker_threads";
import { describe } from "../errors.js";
import { Engine } from "./engine.js";
import type { Plan } from "./protocol.js";

let shared: { started: Promise<Thread>; users: number } | undefined;

async function start(): Promise<Thread> {
  // The application's flags would load its loaders and instrumentation a second time.
  const thread = new Thread(join(__dirname, "spoolraft-thread.js"), { execArgv: [] });
  await once(thread, "message");
  return thread.setMaxListeners(0);
}

/** Runs an engine that talks through `port`, until `done` resolves. It rejects if the thread crashes. */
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
    await new Promise<void>((resolve, reject) => {
      thread.on("error", reject).postMessage({ plan, port }, [port]);
      void done.then(() => {
        thread.off("error", reject);
        resolve();
      });
    });
  } finally {
    if (--own.users === 0) {
      shared = undefined;
      await thread?.terminate();
    }
  }
}
