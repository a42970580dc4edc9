// Tests of applications, against a real server.

import { randomUUID } from "node:crypto";
import type { AnyPayloads, Name } from "./admin.js";
import { checkOptions } from "./check.js";
import { Client } from "./client.js";
import { Delivery, type Reporter } from "./delivery.js";
import { hasKind, NotNowError, requestError, SpoolraftError } from "./errors.js";
import { expectStatus, type Grant, resource } from "./requests.js";
import type { MessageState, Queue } from "./resources.js";
import { serverUrl } from "./test-server.js";
import { now, sleep } from "./time.js";
import { type Handler, handle, keepingResult } from "./worker/handler.js";

const LEASE = 24 * 3600_000; // It outlasts a pause in a debugger.
const MAX_DELIVERIES = 100;
const MOVE_WITHIN = 60_000;
const POLL_EVERY = 5;

export interface DrainOptions {
  /** Calls the handler a second time after each success, to prove that it is idempotent. */
  twice?: boolean;
  /** Returns normally even if the last attempt at a message has failed. */
  allowFailures?: boolean;
}

/** One call of a handler. */
export interface Attempt<T = unknown> {
  delivery: Delivery<T>;
  /** What the handler threw, if anything. */
  error?: unknown;
  /** What the handler returned. */
  result?: unknown;
  /** What the handler passed to `report`, in order. */
  progress: unknown[];
}

/** The context of a test in Node's test runner or in Vitest. */
export type TestContext =
  { after(cleanup: () => Promise<void>): void } | { onTestFinished(cleanup: () => Promise<void>): void };

/** Creates an empty spool on a real server, and deletes it after the test. Without a context, call `close`. */
export async function testSpool<P extends object = AnyPayloads>(context?: TestContext): Promise<TestSpool<P>> {
  const spool = new TestSpool<P>(await serverUrl());
  await spool.client.call(resource<{ name: string }>("PUT", spool.client.requests.spool, "name", {}));
  if (context && "after" in context) context.after(() => spool.close());
  else context?.onTestFinished(() => spool.close());
  return spool;
}

class TestSpool<P extends object = AnyPayloads> {
  readonly name: string = `test-${randomUUID()}`;
  readonly client: Client<P>;
  /** The variables with which any client uses this spool. */
  readonly env: { SPOOLER_API: string; SPOOLER_KEY: string; SPOOLER_SPOOL: string };

  constructor(readonly url: string) {
    this.client = new Client({ nodes: url, apiKey: "test", spool: this.name });
    this.env = { SPOOLER_API: url, SPOOLER_KEY: "test", SPOOLER_SPOOL: this.name };
  }

  /** Returns the messages that are now in a queue, in any state and oldest first, without leasing them. */
  async sent<Q extends Name<P>>(queue: Q): Promise<Delivery<P[Q]>[]> {
    const messages: Delivery<P[Q]>[] = [];
    for (const { handle } of await this.#listed(queue)) {
      const message = await this.client.inspect<P[Q]>(handle).catch(unlessChanged);
      if (message) messages.push(message);
    }
    return messages;
  }

  /** Makes the queue's delayed messages due, including those with a delivery time, so that `drain` gets them. */
  async runNow(queue: Name<P>): Promise<void> {
    for (const { handle } of await this.#listed(queue, "delayed"))
      await this.client.runNow(handle).catch(unlessChanged);
  }

  #listed(queue: string, state?: MessageState): Promise<{ handle: string }[]> {
    return this.client.list(`${this.client.requests.queue(queue)}/messages`, { state, handle: "true" });
  }

  /**
   * Runs a handler on one message at a time until none is deliverable, and retries without a backoff. Delayed messages
   * stay, like those that a NotNowError postpones. If the last attempt at a message fails, it finally throws that
   * message's first error.
   */
  async drain<Q extends Name<P>>(
    queue: Q,
    handler: Handler<P[Q]>,
    options: DrainOptions = {},
  ): Promise<Attempt<P[Q]>[]> {
    checkOptions(options, "twice", "allowFailures");
    const attempts: Attempt<P[Q]>[] = [];
    const counts = new Map<string, number>();
    const errors = new Map<string, unknown>();
    for (let grant = await this.#next(queue); grant; grant = await this.#next(queue)) {
      const { id } = grant.items[0];
      const made = await this.#process(queue, grant, handler, options);
      attempts.push(...made);
      const error = made.at(-1)?.error;
      const failed = error !== undefined && !(error instanceof NotNowError);
      if (!failed) errors.delete(id);
      else if (!errors.has(id)) errors.set(id, error);
      counts.set(id, (counts.get(id) ?? 0) + 1);
      if (counts.get(id) === MAX_DELIVERIES) {
        const message = `Message ${id} was delivered ${MAX_DELIVERIES} times, so the queue ${queue} may never be empty.`;
        throw new Error(message, { cause: errors.get(id) });
      }
    }
    if ((await this.client.getQueue(queue)).settings.paused) {
      throw new Error(`The queue ${queue} is paused, so it cannot be drained.`);
    }
    if (errors.size > 0 && !options.allowFailures) throw [...errors.values()][0];
    return attempts;
  }

  /** Returns nothing only once all dead letters have moved, which may unblock an ordered group. */
  async #next(queue: string): Promise<Grant | undefined> {
    const grant = await this.#receive(queue);
    if (grant) return grant;
    for (const deadline = now() + MOVE_WITHIN; await this.#hasDeadLetters(queue); await sleep(POLL_EVERY)) {
      if (now() > deadline) throw new Error(`The failed messages of ${queue} did not move to its dead-letter queue.`);
    }
    return this.#receive(queue);
  }

  /** Reports whether the server has yet to move failed messages, which it does in the background. */
  async #hasDeadLetters(queue: string): Promise<boolean> {
    const { stats, settings } = await this.client.getQueue(queue);
    if (stats.failed === 0 || !settings.deadLetterQueue) return false;
    try {
      return (await this.client.getQueue(settings.deadLetterQueue)).state === "active";
    } catch (error) {
      if (hasKind(error, "queue_not_found")) return false;
      throw error;
    }
  }

  async #receive(queue: string): Promise<Grant | undefined> {
    const request = this.client.requests.receive({ queue, key: randomUUID(), count: 1, waitMs: 0, leaseMs: LEASE });
    for (;;) {
      const result = await this.client.call(request).catch(requestError);
      if (!(result instanceof SpoolraftError)) return result.items.length > 0 ? result : undefined;
      if (result.kind !== "rate_limited") throw result;
      if ((await this.client.getQueue(queue)).stats.visible === 0) return undefined;
      await sleep(result.retryAfterMs);
    }
  }

  async #process<T>(queue: string, grant: Grant, handler: Handler<T>, { twice }: DrainOptions): Promise<Attempt<T>[]> {
    const attempts: Attempt<T>[] = [];
    let settled = false;
    for (;;) {
      const progress: unknown[] = [];
      const reporter: Reporter = async (delivery, value) => {
        progress.push(value);
        if (!settled) await this.client.reporterFor(queue)(delivery, value);
      };
      const delivery = new Delivery<T>(structuredClone(grant.items[0]), reporter);
      delivery.leaseState.maxResultBytes = settled ? undefined : grant.maxResultBytes;
      const attempt: Attempt<T> = { delivery, progress };
      const observed = keepingResult<T>(async () => {
        attempt.result = await handler(delivery);
        return attempt.result;
      });
      const { op, reason, delayMs, output, error } = await handle(observed, delivery);
      // A second call cannot settle the lease again, which is no fault of the handler.
      const threw = reason && !(settled && hasKind(error, "stale_token"));
      if (threw) attempt.error = error ?? new Error(reason);
      attempts.push(attempt);
      settled ||= op === "none";
      if (twice && !threw && attempts.length === 1) continue;
      if (settled || op === "none") return attempts;
      if (op === "postpone") await this.client.postpone(delivery, { reason, delayMs });
      else
        await this.client.settleBatch([
          { delivery, op, reason, result: output, delayMs: op === "nack" ? 0 : undefined },
        ]);
      return attempts;
    }
  }

  /** Deletes the spool with everything in it, as far as the test has left that possible. */
  async close(): Promise<void> {
    const { client } = this;
    const { spool } = client.requests;
    try {
      for (const { name } of await client.listTopics()) await client.deleteTopic(name);
      for (const { name } of await client.list<Queue>(`${spool}/queues`, {})) await client.deleteQueue(name);
      await client.call({ method: "DELETE", path: spool, idempotent: true, read: expectStatus(204) });
    } catch (error) {
      requestError(error); // The server's data ends with the process anyway.
    }
    client.close();
  }
}

export type { TestSpool };

/** Ignores a message that has changed since it was listed. */
function unlessChanged(error: unknown): undefined {
  if (!hasKind(error, "stale_token")) throw error;
}
