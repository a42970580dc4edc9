import type { Pace } from "./retry.js";
import { now, sleep, TICK } from "./time.js";

/** This is also how many idle connections Node keeps. */
const MAX_UPLOADS = 256;

/**
 * Limits the concurrent requests that have a body. `Promise.all` over thousands of sends would otherwise open as many
 * connections, whose timeouts would leave the outcomes unknown.
 */
export class Turns {
  #free = MAX_UPLOADS;
  #watching = false;
  readonly #waiting = new Map<(granted: boolean) => void, Pace>();

  /** Waits for a turn, and reports whether it came before the end of the call. */
  async take(pace: Pace): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    return new Promise((resolve) => {
      this.#waiting.set(resolve, pace);
      if (!this.#watching) void this.#watch();
    });
  }

  pass(): void {
    const [next] = this.#waiting.keys();
    if (this.#waiting.delete(next)) next(true);
    else this.#free++;
  }

  async #watch(): Promise<void> {
    for (this.#watching = true; this.#waiting.size > 0; await sleep(TICK)) {
      const time = now();
      for (const [resolve, pace] of this.#waiting) {
        // A call without retries may wait as long as for a silent node.
        if (time < pace.end && time <= Math.max(pace.lastStart, pace.start + pace.timeout)) continue;
        this.#waiting.delete(resolve);
        resolve(false);
      }
    }
    this.#watching = false;
  }
}
