// Wrappers around sends and handlers. They can neither repeat what they wrap, nor hide its failure.

import { checkOptions } from "./check.js";
import type { Delivery } from "./delivery.js";
import { describe } from "./errors.js";
import { MESSAGE_FIELDS, type Message, type Sent } from "./message.js";

/** A call that sends or publishes. */
export interface Sending {
  readonly operation: "send" | "publish";
  /** The name of the queue or topic. */
  readonly destination: string;
  /** Copies of the caller's messages, whose fields middleware may set. */
  readonly messages: readonly Message[];
}

/** Each method must call `next`, or the send or the attempt fails. A second call only returns the same promise. */
export interface Middleware {
  /** Wraps one call with its retries. The caller gets the result of `next`, and a later error is only a warning. */
  send?(sending: Sending, next: () => Promise<readonly Sent[]>): unknown;
  /**
   * Wraps one call of a worker's handler, to whose return value `next` resolves. It cannot replace that result. An error
   * counts as the handler's, but catching one does not ack.
   */
  handle?(queue: string, delivery: Delivery, next: () => Promise<unknown>): unknown;
}

export function checkMiddleware(middleware: readonly Middleware[]): void {
  const isValid = (m: Middleware) => {
    const methods = [m?.send, m?.handle].filter((method) => method !== undefined);
    return methods.length > 0 && methods.every((method) => typeof method === "function");
  };
  if (!Array.isArray(middleware) || !middleware.every(isValid)) {
    throw new TypeError("middleware must be an array of objects that have the method send, handle or both.");
  }
}

export function sendThrough(
  middleware: readonly Middleware[],
  call: Sending,
  send: (messages: readonly Message[]) => Promise<Sent[]>,
): Promise<Sent[]> {
  if (middleware.length === 0) return send(call.messages);
  const sending = Object.freeze({ ...call, messages: Object.freeze(call.messages.map(copy)) });
  const from = async (index: number): Promise<Sent[]> => {
    const m = middleware[index];
    if (!m) return send(sending.messages);
    const inner = () => from(index + 1);
    if (!m.send) return inner();
    const { result, failure } = await around((next) => m.send?.(sending, next), inner);
    const sent = await result;
    if (failure) {
      process.emitWarning(
        `A middleware failed after a successful send: ${describe(failure.error)}`,
        "SpoolraftWarning",
      );
    }
    return sent;
  };
  return from(0);
}

export function wrapHandler<T>(
  middleware: readonly Middleware[],
  queue: string,
  handler: (delivery: Delivery<T>) => unknown,
): typeof handler {
  if (middleware.length === 0) return handler;
  const untilAbandoned: typeof handler = (delivery) =>
    new Promise((resolve, reject) => {
      delivery.leaseState.onAbandon = reject;
      Promise.resolve(handler(delivery)).then(resolve, reject);
    });
  return middleware.reduceRight<typeof handler>((inner, m) => {
    if (!m.handle) return inner;
    return async (delivery) => {
      const run = async () => inner(delivery);
      const { result, failure } = await around((next) => m.handle?.(queue, delivery, next), run);
      if (failure) throw failure.error;
      return result;
    };
  }, untilAbandoned);
}

/** It reads each field by name, because spreading would lose a `dedupKey` that a class provides. */
function copy(message: Message): Message {
  checkOptions(message, ...MESSAGE_FIELDS);
  const own = { ...message, ...Object.fromEntries(MESSAGE_FIELDS.map((name) => [name, message[name]])) };
  const isPlain = Object.prototype.toString.call(own.attributes) === "[object Object]"; // The send checks any other.
  return isPlain ? { ...own, attributes: { ...own.attributes } } : own;
}

/** Runs `inner` at most once, and never after `wrapper` has ended. It waits for both. `failure` is the wrapper's. */
async function around<T>(
  wrapper: (next: () => Promise<T>) => unknown,
  inner: () => Promise<T>,
): Promise<{ result: Promise<T>; failure?: { error: unknown } }> {
  let result: Promise<T> | undefined;
  let failure: { error: unknown } | undefined;
  try {
    await wrapper(() => {
      result ??= inner();
      result.catch(() => {}); // A wrapper that does not await it must not end the process.
      return result;
    });
  } catch (error) {
    failure = { error };
  }
  result ??= Promise.reject(failure ? failure.error : new TypeError("A middleware returned without calling next."));
  await result.catch(() => {});
  return { result, failure };
}
