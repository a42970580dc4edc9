// A Worker runs handlers on the application's thread, and its Engine makes all requests on another. This is what they
// tell each other.

import type { Config } from "../config.js";
import type { CancelReason, Received } from "../delivery.js";
import { classNamed, describe, type ErrorFields, SpoolraftError } from "../errors.js";

/** How long a cancelled handler gets to return before it is abandoned. */
export const CANCEL_GRACE = 2000;

/**
 * The stage of each job is in shared memory, where the engine can read it while the application's event loop is
 * blocked. A job leaves `offered` by an atomic exchange, so it is either started or withdrawn, and never both.
 */
export const Stage = { offered: 0, started: 1, succeeded: 2, withdrawn: 3 } as const;

export function claim(stages: Int32Array, index: number, stage: number): boolean {
  return Atomics.compareExchange(stages, index, Stage.offered, stage) === Stage.offered;
}

export interface Plan {
  config: Config;
  queue: string;
  concurrency: number;
  timeoutMs: number;
  drainTimeoutMs: number;
  leaseMs?: number;
}

/** What should become of a message. With "none", it needs no settlement. */
export interface Verdict {
  op: "ack" | "nack" | "fail" | "release" | "postpone" | "none";
  reason?: string;
  delayMs?: number;
}

export type ToEngine =
  | { type: "succeeded"; jobs: number[] }
  | { type: "verdict"; job: number; verdict: Verdict }
  | { type: "stop" | "abort" | "pong" };

export interface Offer {
  type: "offer";
  firstJob: number;
  items: Received[];
  stages: Int32Array;
  /** When each lease ends, plus `timeOrigin`. After a freeze, the Worker may run before the engine withdraws a job. */
  leaseEnds: Float64Array;
}

export type FromEngine =
  | Offer
  | { type: "cancel"; job: number; why: CancelReason }
  | { type: "warning"; text: string; cause?: PackedError }
  | { type: "fatal"; error: PackedError }
  | { type: "ping" | "done" };

/** An error would lose its class and fields on its way to another thread. */
export interface PackedError extends ErrorFields {
  name: string;
  message: string;
}

export function pack(error: unknown): PackedError {
  return error instanceof SpoolraftError
    ? { ...error, message: error.message }
    : { name: "", message: describe(error) };
}

export function unpack(packed: PackedError): SpoolraftError {
  return new (classNamed(packed.name))(packed.message, packed);
}
