import { MAX_ITEMS } from "../batch.js";

/** A worker fetches ahead what its handlers finish in this time. */
const HORIZON = 50;
/** The weight of one job in the average duration. */
const WEIGHT = 1 / 16;

/** Decides how many messages a worker may lease beyond its idle handlers. */
export class Prefetch {
  ahead = 0;
  /** How long a job usually keeps its handler. */
  #usual: number | undefined;

  constructor(
    private readonly slots: number,
    private enabled: boolean,
  ) {}

  noteJob(took: number): void {
    if (!this.enabled) return;
    const before = this.#usual ?? took;
    this.#usual = before + WEIGHT * (took - before);
    const finishedSoon = this.slots * Math.floor(HORIZON / this.#usual);
    this.ahead = Math.min(this.ahead + 1, finishedSoon, MAX_ITEMS);
  }

  /** Starts again from nothing, because a message has waited too long. */
  reset(): void {
    this.ahead = 0;
  }

  turnOff(): void {
    this.enabled = false;
    this.reset();
  }

  /**
   * Returns the size of the next receive, whose `count` is not positive if there should be none. `held` counts the
   * messages that are leased and not yet settled.
   */
  demand(idle: number, held: number, limit: number): { count: number; ahead: number } {
    const free = Math.min(this.slots + 2 * this.ahead - held, limit);
    const count = Math.min(idle, free);
    return { count, ahead: Math.min(this.ahead, free - count) };
  }
}
