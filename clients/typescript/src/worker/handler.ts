import { types } from "node:util";
import type { Delivery, LeaseState } from "../delivery.js";
import { describe, NotNowError, PermanentError } from "../errors.js";
import { encodePayload } from "../message.js";
import type { Verdict } from "./protocol.js";

/**
 * A handler that returns acks its message, and a queue that keeps results stores the value with that ack. One that
 * throws a PermanentError fails it, and a NotNowError postpones it. After any other error, the message is retried while
 * it has retries left. Delivery is at least once, so the handler must be idempotent.
 */
export type Handler<T = unknown> = (delivery: Delivery<T>) => unknown;

export interface Result extends Verdict {
  /** The handler has thrown, and neither to postpone its message nor because that is a duplicate. */
  failed: boolean;
  /** What it threw, which may be any value, even undefined. */
  error?: unknown;
}

function resultOf(error: unknown): Result {
  const reason = describe(error) || "Error";
  if (error instanceof NotNowError) return { op: "postpone", reason, delayMs: error.delayMs, failed: false, error };
  return { op: error instanceof PermanentError ? "fail" : "nack", reason, failed: true, error };
}

/** Makes a handler encode what it returns. Middleware goes around this, and so sees a result that fails the job. */
export function keepingResult<T>(handler: Handler<T>): Handler<T> {
  return (delivery) => {
    const state = delivery.leaseState;
    const returned = handler(delivery);
    return state.maxResultBytes === undefined ? returned : keep(returned, state, state.maxResultBytes);
  };
}

async function keep(returned: unknown, state: LeaseState, maxBytes: number): Promise<unknown> {
  const value = await returned;
  await state.settling;
  const isResult = value !== undefined && !state.settled && !types.isGeneratorObject(value);
  if (isResult) state.result = encodeResult(value, maxBytes);
  return value;
}

function encodeResult(value: unknown, maxBytes: number): Uint8Array {
  let bytes: Buffer;
  try {
    bytes = encodePayload(value);
  } catch (cause) {
    throw new PermanentError(`The result cannot be encoded: ${describe(cause)}`, { cause });
  }
  if (bytes.length > maxBytes) {
    throw new PermanentError(`The result is too large: it has ${bytes.length} bytes, and the limit is ${maxBytes}.`);
  }
  return bytes;
}

/** Runs a handler, and never rejects. */
export async function handle<T>(handler: Handler<T>, delivery: Delivery<T>): Promise<Result> {
  const state = delivery.leaseState;
  let result: Result = { op: "ack", failed: false };
  try {
    if (types.isGeneratorObject(await handler(delivery))) {
      throw new TypeError("The handler returned a generator, whose code has not run. Use a plain or async function.");
    }
  } catch (error) {
    if (!error || error !== state.duplicate) result = resultOf(error);
  }
  if (state.settling) await state.settling; // An ack must not overtake a nack that the handler did not await.
  if (result.op === "ack") result.output = state.result;
  return state.settled ? { ...result, op: "none" } : result;
}
