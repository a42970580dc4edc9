import { now } from "../time.js";

/** Notices that a handler has run for longer than its lease, and again whenever its running time has doubled. */
export class Overrun {
  readonly #startedAt = now();
  /** The running time beyond which the warning is repeated. */
  #repeatAfter: number | undefined;

  constructor(private readonly id: string) {}

  /** Returns a warning if one is due. */
  warning(leaseLength: number): string | undefined {
    const ran = now() - this.#startedAt;
    if (ran <= (this.#repeatAfter ?? leaseLength)) return undefined;
    this.#repeatAfter = 2 * ran;
    return `The handler of message ${this.id} has been running for ${Math.round(ran / 1000)} s.`;
  }
}
