import { types } from "node:util";
import type { Delivery } from "../delivery.js";
import { describe, PermanentError } from "../errors.js";
import type { Verdict } from "./protocol.js";

/**
 * A handler that returns acks its message, and one that throws a PermanentError fails it. After any other error, the
 * message is retried while it has retries left. Delivery is at least once, so the handler must be idempotent.
 */
export type Handler<T = unknown> = (delivery: Delivery<T>) => unknown;

/** The handler has failed if `reason` is set. Its `error` may be any value, even undefined. */
export interface Result extends Verdict {
  op: Exclude<Verdict["op"], "postpone">;
  error?: unknown;
}

/** Runs a handler, and never rejects. */
export async function handle<T>(handler: Handler<T>, delivery: Delivery<T>): Promise<Result> {
  const state = delivery.leaseState;
  let result: Result = { op: "ack" };
  try {
    if (types.isGeneratorObject(await handler(delivery))) {
      throw new TypeError("The handler returned a generator, whose code has not run. Use a plain or async function.");
    }
  } catch (error) {
    if (!error || error !== state.duplicate) {
      result = { op: error instanceof PermanentError ? "fail" : "nack", reason: describe(error) || "Error", error };
    }
  }
  if (state.settling) await state.settling; // An ack must not overtake a nack that the handler did not await.
  return state.settled ? { ...result, op: "none" } : result;
}
