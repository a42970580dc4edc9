// Checks of arguments, for the callers that no compiler protects.

import { inspect } from "node:util";

/** Rejects a duration that cannot be applied. The flags allow the two extremes. */
export function checkMs(name: string, value: unknown, { zero = false, infinite = false } = {}): void {
  if (value === undefined) return;
  if (typeof value === "number" && (zero ? value >= 0 : value > 0) && (infinite || value < Infinity)) return;
  const sign = zero ? "non-negative" : "positive";
  throw new TypeError(`${name} must be a ${sign} number of milliseconds, but is ${inspect(value)}.`);
}

export function checkText(name: string, value: unknown): asserts value is string {
  if (typeof value !== "string" || !value.trim() || /[^ -~\u0080-\ud7ff\ue000-\u{10ffff}]/u.test(value)) {
    throw new TypeError(`${name} must be text without control characters and not empty, but is ${inspect(value)}.`);
  }
}

/** Rejects unknown options, because a misspelled `dedupKey` would otherwise store duplicates. */
export function checkOptions<T extends object>(options: T, ...known: (keyof T)[]): void {
  if (typeOf(options) !== "Object") throw new TypeError(`Expected an object of options, but got ${typeOf(options)}.`);
  const { signal } = options as { signal?: AbortSignal };
  if (signal && typeof signal.aborted !== "boolean") throw new TypeError("signal must be an AbortSignal.");
  for (const name in options) {
    if (options[name] !== undefined && !known.includes(name)) {
      throw new TypeError(`The option ${name} is unknown. Use one of: ${known.join(", ")}.`);
    }
  }
}

/** Returns the built-in type, such as "Map". Unlike instanceof, it also works in the sandbox of a test runner. */
export function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}
