import { OutcomeUnknownError } from "./errors.js";
import type { Limits, Pace } from "./retry.js";
import type { Member } from "./sharer.js";
import { clearInterval, setInterval, TICK } from "./time.js";

type Abortable = Member<{ pace: Pace }, never>;

/**
 * Follows the signals of the members of one shared request. Until the request has left, any of them calls it off.
 * Afterwards each ends only its own member, and the request ends with the last.
 */
export class Aborts {
  readonly limits: Limits;
  readonly #controller = new AbortController();
  readonly #members: Set<Abortable>;
  #left = false;
  #watch: NodeJS.Timeout | undefined;

  constructor(members: Abortable[]) {
    this.#members = new Set(members);
    this.limits = { signal: this.#controller.signal, end: () => (this.calledOff ? -Infinity : Infinity) };
  }

  get calledOff(): boolean {
    return !this.#left && this.#members.values().some((member) => member.value.pace.aborted);
  }

  readonly noteLeft = (): void => {
    this.#left = true;
    this.#watch = setInterval(() => this.#endAborted(), TICK);
  };

  readonly close = (): void => clearInterval(this.#watch);

  #endAborted(): void {
    for (const member of this.#members) {
      const { signal } = member.value.pace.limits;
      if (!signal?.aborted) continue;
      const message = "The call was aborted after its request had left, so the outcome is unknown.";
      member.reject(new OutcomeUnknownError(message, { cause: signal.reason }));
      this.#members.delete(member);
      if (this.#members.size === 0) this.#controller.abort(signal.reason);
    }
  }
}
