import { MAX_ITEMS } from "../batch.js";

/** A worker fetches ahead what its handlers finish in this time. */
const HORIZON = 50;
/** The weight of one job in the average duration. */
const WEIGHT = 1 / 16;
/** A worker is fast while its jobs usually take less than this. */
const FAST_BELOW = 1000;

/** Follows the speed of a worker's handlers, and decides how many messages it may lease beyond the idle ones. */
export class Prefetch {
  #ahead = 0;
  /**
   * How many messages the latest response had ahead. As many may await their acks during the next receive. Where the
   * cluster gives none, each lease thus takes a slot, on which the shares of tenants rely.
   */
  #surplus = 0;
  /** How long a job usually keeps its handler. */
  #usual: number | undefined;

  constructor(
    private readonly slots: number,
    private readonly enabled: boolean,
  ) {}

  get fast(): boolean {
    return this.#usual !== undefined && this.#usual < FAST_BELOW;
  }

  get hasSurplus(): boolean {
    return this.#surplus > 0;
  }

  noteJob(took: number): void {
    const before = this.#usual ?? took;
    this.#usual = before + WEIGHT * (took - before);
    const finishedSoon = this.slots * Math.floor(HORIZON / this.#usual);
    if (this.enabled) this.#ahead = Math.min(this.#ahead + 1, finishedSoon, MAX_ITEMS);
  }

  /** Records how many messages a receive has brought, and for how many idle handlers it had asked. */
  noteResponse(messages: number, count: number): void {
    this.#surplus = Math.max(messages - count, 0);
  }

  /** Starts again from nothing, because a message has waited too long. */
  reset(): void {
    this.#ahead = 0;
    this.#surplus = 0;
  }

  /**
   * Returns the size of the next receive, whose `count` is not positive if there should be none. `held` counts the
   * messages that are leased and not yet settled.
   */
  demand(idle: number, held: number, limit: number): { count: number; ahead: number } {
    const count = Math.min(idle, this.slots + this.#surplus - held, limit);
    return { count, ahead: Math.min(this.#ahead, limit - count) };
  }
}
