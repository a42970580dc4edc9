// A Worker runs handlers on the application's thread, and its Engine makes all requests on another. This is what they
// tell each other.

import type { Config } from "../config.js";
import type { CancelReason, Received } from "../delivery.js";
import { classNamed, describe, type ErrorFields, SpoolraftError } from "../errors.js";

/** How long a cancelled handler gets to return before it is abandoned. */
export const CANCEL_GRACE = 2000;

/**
 * The stage of each job is in shared memory, where the engine can read it while the application's event loop is
 * blocked. A job leaves `offered` by an atomic exchange, so it is either started or withdrawn, and never both. A
 * job with a result becomes `succeeded` only if that is on the board, because the engine would ack it without.
 */
export const Stage = { offered: 0, started: 1, succeeded: 2, withdrawn: 3 } as const;

export function claim(stages: Int32Array, index: number, stage: number): boolean {
  return Atomics.compareExchange(stages, index, Stage.offered, stage) === Stage.offered;
}

export interface Plan {
  config: Config;
  queue: string;
  concurrency: number;
  prefetch: boolean;
  timeoutMs: number;
  drainTimeoutMs: number;
  leaseMs?: number;
}

/** What should become of a message. With "none", it needs no settlement. */
export interface Verdict {
  op: "ack" | "nack" | "fail" | "release" | "postpone" | "none";
  reason?: string;
  delayMs?: number;
  /** How long the job keeps its slot before it is settled. */
  holdMs?: number;
  /** The result of an ack, unless it is on the board. */
  output?: Uint8Array;
}

export type ToEngine =
  | { type: "succeeded"; jobs: number[] }
  | { type: "verdict"; job: number; verdict: Verdict }
  /** A last attempt begins or ceases to run alone, and so to count. */
  | { type: "renewAs"; job: number; counts: boolean }
  /** A handler has said "not now". */
  | { type: "pause"; ms: number }
  | { type: "stop" | "abort" | "pong" };

/** What both threads know about the jobs of one offer. Its times include `timeOrigin`. */
export interface Board {
  stages: Int32Array;
  /** It is 1 for a job that waits at the gate, which is no sign of a blocked event loop. */
  atGate: Int32Array;
  /** When each lease ends. After a freeze, the Worker may run before the engine withdraws a job. */
  leaseEnds: Float64Array;
  /** When each job had a slot and was past the gate, and when its handler succeeded. The stage says whether they are set. */
  takenAt: Float64Array;
  succeededAt: Float64Array;
  /** It has a slot for each job's result, and is absent if the queue keeps none. */
  results?: Uint8Array;
}

export function newBoard(jobs: number, keepsResults: boolean): Board {
  const column = Float64Array.BYTES_PER_ELEMENT * jobs;
  const memory = new SharedArrayBuffer(4 * column);
  return {
    stages: new Int32Array(memory, 0, jobs),
    atGate: new Int32Array(memory, column / 2, jobs),
    leaseEnds: new Float64Array(memory, column, jobs),
    takenAt: new Float64Array(memory, 2 * column, jobs),
    succeededAt: new Float64Array(memory, 3 * column, jobs),
    results: keepsResults ? new Uint8Array(new SharedArrayBuffer(RESULT_SLOT * jobs)) : undefined,
  };
}

// The first byte of a slot says where its result ends, and is 0 if it has none.
const RESULT_SLOT = 255;

/** Puts a job's result on the board, and reports whether it fits there. */
export function pinResult({ results }: Board, index: number, result: Uint8Array): boolean {
  if (!results || result.length >= RESULT_SLOT) return false;
  const slot = index * RESULT_SLOT;
  results[slot] = 1 + result.length;
  results.set(result, slot + 1);
  return true;
}

export function pinnedResult({ results }: Board, index: number): Uint8Array | undefined {
  const slot = index * RESULT_SLOT;
  return results?.[slot] ? results.subarray(slot + 1, slot + results[slot]) : undefined;
}

export interface Offer {
  firstJob: number;
  items: Received[];
  board: Board;
  /** For how long its only job, a last attempt, may hold up the others in order to run alone. */
  aloneMs: number;
  /** It is absent if the queue keeps no results. */
  maxResultBytes?: number;
}

export type FromEngine =
  /** Decoding the batch again is quicker than cloning its items. */
  | ({ type: "offer"; batch: ArrayBuffer } & Omit<Offer, "items">)
  /** A job that had a turn or did not succeed has been settled, which frees its slot and its place at the gate. */
  | { type: "settled"; job: number }
  | { type: "renewed"; job: number; counts: boolean }
  | { type: "overrun"; text: string }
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
