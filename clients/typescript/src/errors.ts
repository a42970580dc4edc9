// The class of a failed request's error says what became of the change.

import { inspect } from "node:util";
import { LONGEST_DELAY } from "./time.js";

export interface ErrorFields {
  status?: number;
  kind?: string;
  details?: Record<string, unknown>;
  retryAfterMs?: number;
  cause?: unknown;
  /** @internal */
  foreign?: boolean;
}

/** A request failed. */
export class SpoolraftError extends Error {
  override name = "SpoolraftError";
  /** The HTTP status, or 0 if no response arrived. */
  readonly status: number;
  /** The error kind, such as `queue_not_found`, or "" if the response named none. */
  readonly kind: string;
  readonly details: Record<string, unknown>;
  readonly retryAfterMs: number;
  /** @internal The response did not come from a node. */
  readonly foreign: boolean;

  constructor(message: string, fields: ErrorFields = {}) {
    super(message, fields.cause === undefined ? undefined : { cause: fields.cause });
    this.status = fields.status ?? 0;
    this.kind = fields.kind ?? "";
    this.details = fields.details ?? {};
    this.retryAfterMs = fields.retryAfterMs ?? 0;
    this.foreign = fields.foreign ?? false;
  }
}

/** The cluster rejected the request. The change did not happen and never will. */
export class RefusedError extends SpoolraftError {
  override readonly name = "RefusedError";
}

/** No node was reached, or a read failed. Nothing changed. */
export class UnavailableError extends SpoolraftError {
  override readonly name = "UnavailableError";
}

/** The change may have happened, or may still happen. */
export class OutcomeUnknownError extends SpoolraftError {
  override readonly name = "OutcomeUnknownError";
}

/** Some items of a batch failed. */
export class BatchError<T = unknown> extends SpoolraftError {
  override readonly name = "BatchError";
  /** The result or the error of every item, in order. */
  readonly results: readonly (T | SpoolraftError)[];

  constructor(results: readonly (T | SpoolraftError)[]) {
    const errors = results.filter((result) => result instanceof SpoolraftError);
    const message = `${errors.length} of ${results.length} items of the batch failed. First error: ${errors[0]?.message}`;
    super(message, { cause: errors[0] });
    this.results = results;
  }
}

/** Throw this in a handler to fail its message without further retries. */
export class PermanentError extends Error {
  override name = "PermanentError";
}

/**
 * Throw this in a handler to postpone its message without using a retry, for example after a `Retry-After`. The worker
 * receives nothing for as long.
 */
export class NotNowError extends Error {
  override name = "NotNowError";
  /** The delay, rounded up to whole seconds, from one second to one week. */
  readonly delayMs: number;

  /** `message` is stored as the reason. A delay that is not a positive number means one second. */
  constructor(delayMs: number, message = "The handler asked for the message later.", options?: ErrorOptions) {
    super(message, options);
    const usable = typeof delayMs === "number" && delayMs > 0;
    this.delayMs = usable ? Math.min(1000 * Math.ceil(delayMs / 1000), LONGEST_DELAY) : 1000;
  }
}

export function classNamed(name: string): typeof SpoolraftError {
  return { RefusedError, UnavailableError, OutcomeUnknownError }[name] ?? SpoolraftError;
}

export function hasKind(error: unknown, ...kinds: string[]): boolean {
  return error instanceof SpoolraftError && kinds.includes(error.kind);
}

/** A restored cluster rejects the tokens of its predecessor as invalid. */
export function leaseIsGone(error: unknown): boolean {
  return hasKind(error, "stale_token", "invalid_token", "spool_not_found");
}

/** Returns a caught error of a request, and throws any other again. */
export function requestError(error: unknown): SpoolraftError {
  if (error instanceof SpoolraftError) return error;
  throw error;
}

const MAX_CAUSES = 4;

/** Returns the failure reason for anything that can be thrown, followed by the causes that it does not mention. */
export function describe(error: unknown): string {
  let text = describeAlone(error);
  try {
    for (let i = 0, cause = causeOf(error); i < MAX_CAUSES && cause !== undefined; i++, cause = causeOf(cause)) {
      const own = describeAlone(cause);
      if (!text.includes((isError(cause) && cause.message) || own)) text += `, caused by ${own}`;
    }
  } catch {
    // A cause that cannot be read adds nothing.
  }
  return text;
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

function causeOf(error: unknown): unknown {
  return isError(error) ? error.cause : undefined;
}

function describeAlone(error: unknown): string {
  try {
    const statesReason = error instanceof PermanentError || error instanceof NotNowError;
    if (statesReason && error.message) return String(error.message);
    if (error instanceof AggregateError && !error.message) return error.errors.map(describeAlone).join("; ");
    return typeof error === "string" || isError(error) ? String(error) : inspect(error, { breakLength: Infinity });
  } catch {
    return "an error that cannot be printed";
  }
}
