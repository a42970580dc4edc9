// The rules for retries.

import { FORGOTTEN, type SendCall } from "./calls.js";
import { classNamed, OutcomeUnknownError, RefusedError, type SpoolraftError, UnavailableError } from "./errors.js";
import { clamp, now, sleepUntil } from "./time.js";

const FIRST_PAUSE = 50;
const LONGEST_PAUSE = 2000;
const RECEIPT_WINDOW = 100_000; // The server keeps a settlement's receipt for 120 seconds by its own clock.

/** How long a silent node gets if the request races against a lease. */
export const FAILOVER_AFTER = 2000;
/** The pause after a request that failed in spite of its retries. */
export const ERROR_PAUSE = 1000;

/** Returns the timeout with which four attempts fit into the rest of a lease. */
export function failoverWithin(deadline: number): number {
  return clamp((deadline - now()) / 4, 500, FAILOVER_AFTER);
}

function isRetryable({ foreign, kind, status }: SpoolraftError): boolean {
  if (foreign || kind === "dedup_in_flight" || kind === "queue_busy") return true;
  return status === 0 || status === 408 || status === 429 || (status >= 500 && status !== 507);
}

/** Reports whether a worker should wait for the cause of an error to go away. 402 is a suspended spool. */
export function isTemporary(error: SpoolraftError): boolean {
  return isRetryable(error) || error.status === 402 || error.status === 507;
}

/** How often in a row a worker repeats a request after a rejection that may be a gateway's. */
export const GATEWAY_ERRORS = 30;

/** Gateways word their rejections as nodes do, but name no kind. Nodes name none in most 400s either. */
export function mayBeFromGateway(error: SpoolraftError): boolean {
  return !isTemporary(error) && !error.kind && error.status > 400;
}

export interface ErrorBody {
  message?: string;
  kind?: string;
  details?: Record<string, unknown>;
}

/** One failed attempt. */
export class Failure {
  readonly retryable: boolean;
  readonly timedOut: boolean;
  /** A success would have left a receipt. */
  receipt = false;
  /** The node's certificate was rejected, which waiting does not change. */
  untrusted = false;

  constructor(
    readonly error: SpoolraftError,
    { final = false, timedOut = false } = {},
  ) {
    this.retryable = !final && isRetryable(error);
    this.timedOut = timedOut;
  }

  /** Reads a node's response or an item of a batch, and throws if the body is neither. */
  static of(status: number, { message, kind, details }: ErrorBody, retryAfterMs: number, change: boolean): Failure {
    if (typeof message !== "string") throw new TypeError("An error has a message.");
    const refused = status < 500 || status === 503 || status === 507;
    const Outcome = refused ? RefusedError : change ? OutcomeUnknownError : UnavailableError;
    return new Failure(new Outcome(kind ? `${message} (${kind})` : message, { status, kind, details, retryAfterMs }));
  }

  get unknown(): boolean {
    return this.error instanceof OutcomeUnknownError;
  }

  get tooLargeForProxy(): boolean {
    return this.error.status === 413 && !this.error.kind;
  }

  get tryElsewhere(): boolean {
    const mayBeBehind = this.error.kind === FORGOTTEN; // Such a node issues old tickets.
    return this.error.foreign || this.error.status === 0 || this.error.status >= 500 || mayBeBehind;
  }

  mayRetry(idempotent: boolean, send?: SendCall): boolean {
    if (send?.mayRestart(this.error)) return true;
    return this.retryable && (idempotent || Boolean(send?.name) || !this.unknown);
  }
}

export interface RetryConfig {
  nodes: readonly string[];
  timeoutMs: number;
  retryForMs: number;
}

export interface Limits {
  /** No attempt starts after this time. The default follows from `retryForMs`. */
  lastStart?: () => number;
  /** No attempt lasts beyond this time. */
  end?: () => number;
  /** The timeout in the first round. It doubles with each round that times out. */
  firstTimeout?: number;
  signal?: AbortSignal;
  /** Gives back a turn of a lane. In an outage the request keeps that, so that new calls gather. */
  endTurn?: () => void;
}

/** Schedules the attempts at one request: a round over all nodes, then exponential backoff with jitter. */
export class Pace {
  readonly start = now();
  timeout: number;
  /** The latest failed attempt timed out. */
  timedOut = false;
  attempts = 1;
  /** The first attempt went to the leader, and is not part of a round. */
  shortcut = false;
  #pause = FIRST_PAUSE;
  #untrustedInARow = 0;

  constructor(
    readonly config: RetryConfig,
    readonly limits: Limits = {},
  ) {
    this.timeout = Math.min(limits.firstTimeout ?? Infinity, config.timeoutMs);
  }

  get aborted(): boolean {
    return Boolean(this.limits.signal?.aborted);
  }

  get end(): number {
    return this.aborted ? -Infinity : (this.limits.end?.() ?? Infinity);
  }

  get lastStart(): number {
    return Math.min(this.limits.lastStart?.() ?? this.start + this.config.retryForMs, this.end);
  }

  get over(): boolean {
    return now() > this.lastStart;
  }

  /** Waits for the next attempt, and reports whether there is one. */
  async next(failure: Failure): Promise<boolean> {
    if (!failure.tryElsewhere) this.limits.endTurn?.();
    const tried = this.attempts - Number(this.shortcut);
    this.timedOut = failure.timedOut;
    this.#untrustedInARow = failure.untrusted && tried > 0 ? this.#untrustedInARow + 1 : 0;
    if (this.#untrustedInARow >= this.config.nodes.length) return false;
    if (!failure.tryElsewhere || (tried > 0 && tried % this.config.nodes.length === 0)) {
      const pause =
        failure.retryable || failure.error.kind === FORGOTTEN ? failure.error.retryAfterMs || this.#pause : ERROR_PAUSE;
      const resume = now() + pause * (1 + Math.random() / 2);
      this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
      if (failure.timedOut) this.timeout = Math.min(2 * this.timeout, this.config.timeoutMs);
      await sleepUntil(() => (resume > this.lastStart ? 0 : resume));
      if (resume > this.lastStart) return false;
    }
    const free = tried === 0 && failure.tryElsewhere && !failure.unknown; // A shortcut without effect does not count.
    if (this.over && !free) return false;
    this.attempts++;
    return true;
  }
}

/** Tracks whether any failed attempt at one change may have taken effect. */
export class History {
  unknown = false;
  #receipts = true;

  /** Returns the error to throw if this attempt is the last. */
  record(failure: Failure, pace: Pace): SpoolraftError {
    const { error } = failure;
    this.unknown ||= failure.unknown;
    this.#receipts &&= failure.receipt;
    if (error.kind === "stale_token" && this.#receipts && now() - pace.start < RECEIPT_WINDOW) {
      this.unknown = false; // A successful attempt would have left a receipt.
    }
    const prefix = pace.attempts > 1 ? `Gave up after ${pace.attempts} attempts. Last error: ` : "";
    const suffix = this.unknown && !failure.unknown ? " An earlier attempt may have taken effect." : "";
    const Outcome = this.unknown ? OutcomeUnknownError : classNamed(error.name);
    return new Outcome(prefix + error.message + suffix, error);
  }
}
