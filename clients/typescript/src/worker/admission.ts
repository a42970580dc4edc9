import { AsyncResource } from "node:async_hooks";
import { clearTimeout, now, setTimeout, timeOrigin } from "../time.js";
import { gate, type Turn } from "./gate.js";
import { type Offer, Stage } from "./protocol.js";

export interface Jobs {
  start(offer: Offer, index: number): void;
  /** Frees the slot of a job that the engine has withdrawn. */
  skip(job: number): void;
  /** Asks the engine for a renewal that sets whether a last attempt counts. */
  renewAs(job: number, counts: boolean): void;
}

interface LastAttempt extends Turn {
  offer: Offer;
  /** When it must stop holding up the other jobs. */
  end: number;
  limit: NodeJS.Timeout;
}

/** Takes one worker's jobs through the gate, once they have a slot. */
export class Admission {
  readonly #inLine = new Map<number, LastAttempt>();
  #closed = false;

  constructor(private readonly jobs: Jobs) {}

  admit(offer: Offer, index: number): void {
    const runsAlone = offer.aloneMs > 0 && !this.#isWithdrawn(offer, index);
    if (runsAlone) this.#lineUp(offer);
    else this.#admitBesideOthers(offer, index);
  }

  /** Starts a last attempt once it counts, and opens the gate once it no longer does. */
  noteRenewed(job: number, counts: boolean): void {
    const turn = this.#inLine.get(job);
    if (!turn) return; // It was settled meanwhile.
    if (counts) this.#begin(turn);
    else this.endTurn(job);
  }

  endTurn(job: number): void {
    const turn = this.#inLine.get(job);
    if (!turn) return;
    this.#inLine.delete(job);
    clearTimeout(turn.limit);
    gate.end(turn);
  }

  /** Says that the engine has ended, so that other workers do not wait for its settlements. */
  close(): void {
    this.#closed = true;
    for (const job of this.#inLine.keys()) this.endTurn(job);
  }

  #isWithdrawn(offer: Offer, index: number): boolean {
    return this.#closed || Atomics.load(offer.board.stages, index) === Stage.withdrawn;
  }

  #admitBesideOthers(offer: Offer, index: number): void {
    if (this.#isWithdrawn(offer, index)) {
      this.jobs.skip(offer.firstJob + index);
    } else if (gate.closed) {
      Atomics.store(offer.board.atGate, index, 1);
      gate.whenOpen(AsyncResource.bind(() => this.#admitBesideOthers(offer, index)));
    } else {
      this.#pass(offer, index);
    }
  }

  /** A job that misses its turn runs beside the others, and its attempt does not count. */
  #lineUp(offer: Offer): void {
    const job = offer.firstJob;
    const limit = setTimeout(() => {
      this.endTurn(job);
      this.#admitBesideOthers(offer, 0);
    }, offer.aloneMs);
    const onAlone = () => {
      clearTimeout(limit);
      this.jobs.renewAs(job, true);
    };
    const turn = { offer, end: now() + offer.aloneMs, limit, onAlone };
    Atomics.store(offer.board.atGate, 0, 1);
    this.#inLine.set(job, turn);
    gate.lineUp(turn);
  }

  #begin(turn: LastAttempt): void {
    const left = Math.max(turn.end - now(), 0);
    turn.limit = setTimeout(() => this.jobs.renewAs(turn.offer.firstJob, false), left);
    this.#pass(turn.offer, 0);
  }

  #pass(offer: Offer, index: number): void {
    const { atGate, takenAt } = offer.board;
    if (atGate[index]) takenAt[index] = timeOrigin + now(); // The wait says nothing about the handler's speed.
    this.jobs.start(offer, index);
  }
}
