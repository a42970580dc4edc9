import { AsyncResource } from "node:async_hooks";
import { now, setImmediate, timeOrigin } from "../time.js";
import type { Offer } from "./protocol.js";

/** Starts the offered jobs in their order, as slots become free. */
export class Slots {
  /** The offers with jobs that have no slot yet. */
  readonly #offers: Offer[] = [];
  /** The index of the next job in the first of them. */
  #next = 0;
  readonly #taken = new Set<number>();
  /** Jobs start in this context, and not in that of the handler which has freed their slot. */
  readonly #context = new AsyncResource("SpoolraftWorker");

  constructor(
    private readonly size: number,
    private readonly start: (offer: Offer, index: number) => void,
  ) {}

  add(offer: Offer): void {
    this.#offers.push(offer);
    this.#fill();
  }

  /** It does nothing if the job has no slot. */
  free(job: number): void {
    this.#taken.delete(job);
    this.#context.runInAsyncScope(this.#fill, this);
  }

  #fill(): void {
    while (this.#offers.length > 0 && this.#taken.size < this.size) {
      const [offer] = this.#offers;
      const index = this.#next++;
      this.#taken.add(offer.firstJob + index);
      offer.board.takenAt[index] = timeOrigin + now();
      // Each gets its own callback, so that one handler's result is recorded before the next can block the loop.
      setImmediate(this.start, offer, index);
      if (this.#next < offer.items.length) continue;
      this.#offers.shift();
      this.#next = 0;
    }
  }
}
