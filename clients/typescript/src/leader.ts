import { now } from "./time.js";

/** Limits a probe, and a shortcut that can be retried. A hung leader is replaced in less time. */
export const SHORTCUT_TIMEOUT = 3000;
const SEARCH_AFTER = 3; // A program with fewer forwarded writes would exit before it could benefit.
const FIRST_PAUSE = 1000;
const LONGEST_PAUSE = 60_000;
const FRESH_FOR = 1000; // A write that cannot be retried needs a leader that has responded this recently.
const AVOID_FOR = 30_000; // An address at which the shortcut has failed may still pass a probe.

/**
 * Finds and remembers the leader among some addresses, which saves each write a round trip. Retries, reads and long
 * polls do not take this shortcut, because a follower notices sooner than a client that its leader hangs.
 */
export class Shortcut {
  #leader: string | undefined;
  #heardAt = 0;
  #forwarded = 0;
  #notBefore = 0;
  #pause = FIRST_PAUSE;
  readonly #avoidedUntil = new Map<string, number>();

  constructor(
    private readonly addresses: readonly string[],
    private readonly leads: (address: string) => Promise<boolean>,
  ) {}

  address(retriable: boolean): string | undefined {
    return retriable || now() - this.#heardAt <= FRESH_FOR ? this.#leader : undefined;
  }

  failed(address: string): void {
    if (this.#leader !== address) return;
    this.#leader = undefined;
    this.#avoidedUntil.set(address, now() + AVOID_FOR);
  }

  /** Records the leader header of a successful write. */
  note(address: string, header: string | undefined): void {
    if (this.#leader === address && header === "true") {
      this.#heardAt = now();
      this.#pause = FIRST_PAUSE;
      this.#notBefore = 0;
    } else if (this.#leader === address) {
      this.#leader = undefined;
    }
    this.#forwarded = header === "false" && !this.address(false) ? this.#forwarded + 1 : 0;
    if (this.#forwarded < SEARCH_AFTER || now() < this.#notBefore) return;
    this.#notBefore = now() + this.#pause;
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
    for (const other of this.addresses) {
      if (other !== address && now() >= (this.#avoidedUntil.get(other) ?? 0)) void this.#probe(other);
    }
  }

  async #probe(address: string): Promise<void> {
    if (!(await this.leads(address))) return;
    this.#leader = address;
    this.#heardAt = now();
  }
}
