import { AsyncResource } from "node:async_hooks";
import { now, timeOrigin } from "../time.js";
import { gate, type Turn } from "./gate.js";
import { type Offer, Stage } from "./protocol.js";

export interface Jobs {
  start(offer: Offer, index: number): void;
  /** Frees the slot of a job that the engine has withdrawn. */
  skip(job: number): void;
  /** Asks the engine to make a guarded job's attempt count. */
  unguard(job: number): void;
}

/** Takes one worker's jobs through the gate, once they have a slot. */
export class Admission {
  /** The guarded jobs that are not settled yet. */
  readonly #guarded = new Map<number, Turn & { offer: Offer }>();
  #closed = false;

  constructor(private readonly jobs: Jobs) {}

  admit(offer: Offer, index: number): void {
    const job = offer.firstJob + index;
    const { stages, atGate } = offer.board;
    const withdrawn = this.#closed || Atomics.load(stages, index) === Stage.withdrawn;
    if (withdrawn) {
      this.jobs.skip(job);
    } else if (offer.guarded) {
      Atomics.store(atGate, index, 1);
      this.#lineUp(offer);
    } else if (gate.closed) {
      Atomics.store(atGate, index, 1);
      gate.whenOpen(AsyncResource.bind(() => this.admit(offer, index)));
    } else {
      this.#pass(offer, index);
    }
  }

  noteUnguarded(job: number): void {
    const turn = this.#guarded.get(job);
    if (!turn) return; // It was withdrawn meanwhile.
    gate.begin(turn);
    this.#pass(turn.offer, 0);
  }

  noteSettled(job: number): void {
    const turn = this.#guarded.get(job);
    this.#guarded.delete(job);
    if (turn) gate.end(turn);
  }

  /** Says that the engine has ended, so that other workers do not wait for its settlements. */
  close(): void {
    this.#closed = true;
    for (const job of this.#guarded.keys()) this.noteSettled(job);
  }

  #lineUp(offer: Offer): void {
    const turn = { offer, onAlone: () => this.jobs.unguard(offer.firstJob) };
    this.#guarded.set(offer.firstJob, turn);
    gate.lineUp(turn);
  }

  #pass(offer: Offer, index: number): void {
    const { atGate, takenAt } = offer.board;
    if (atGate[index]) takenAt[index] = timeOrigin + now(); // The wait says nothing about the handler's speed.
    this.jobs.start(offer, index);
  }
}
