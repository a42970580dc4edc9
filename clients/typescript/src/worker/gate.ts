import { clearTimeout, now, setImmediate, setTimeout } from "../time.js";

const PATIENCE = 30_000;
/** Once a wait has reached its limit, this is the limit for a while, so that long jobs cannot stall the process. */
const PATIENCE_IN_HASTE = 2000;
const HASTE_LASTS = 600_000;

/** A guarded job's place in the line. */
export interface Turn {
  /** It is called when the job is first in line and has waited for the running handlers. */
  onAlone(): void;
}

/**
 * Lets each guarded job run alone, because it may kill the process and with it the jobs of every queue.
 *
 * The gate is closed while any guarded job is in line. The first of them waits for the running handlers, runs, and
 * leaves the line when it is settled. Neither that wait nor its run holds the others up for longer than `patience`.
 */
export class Gate {
  #running = 0;
  readonly #line: Turn[] = [];
  /** The first in line, while it waits for the running handlers. */
  #next: Turn | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #waiting: (() => void)[] = [];
  #hasteUntil = -Infinity;

  constructor(
    private readonly patience = PATIENCE,
    private readonly patienceInHaste = PATIENCE_IN_HASTE,
  ) {}

  get closed(): boolean {
    return this.#line.length > 0;
  }

  /** Counts a handler as running. */
  enter(): void {
    this.#running++;
  }

  /** Says that a handler has ended or was abandoned. */
  leave(): void {
    this.#running--;
    if (this.#running === 0) this.#callNext();
  }

  /** Calls `retry` after the gate has opened. It may be closed again by then. */
  whenOpen(retry: () => void): void {
    this.#waiting.push(retry);
  }

  lineUp(turn: Turn): void {
    this.#line.push(turn);
    if (this.#line.length === 1) this.#advance();
  }

  /** Says that the handler of the first in line starts. */
  begin(turn: Turn): void {
    this.#limit(() => this.end(turn));
  }

  /** Takes a job out of the line, if it is still there. */
  end(turn: Turn): void {
    const place = this.#line.indexOf(turn);
    if (place >= 0) this.#line.splice(place, 1);
    if (place === 0) this.#advance();
  }

  #advance(): void {
    clearTimeout(this.#timer);
    this.#next = this.#line[0];
    if (!this.closed) for (const retry of this.#waiting.splice(0)) setImmediate(retry);
    else if (this.#running === 0) this.#callNext();
    else this.#limit(() => this.#callNext());
  }

  /** Limits a wait that begins now. */
  #limit(giveUp: () => void): void {
    const patience = now() < this.#hasteUntil ? this.patienceInHaste : this.patience;
    this.#timer = setTimeout(() => {
      this.#hasteUntil = now() + HASTE_LASTS;
      giveUp();
    }, patience);
  }

  #callNext(): void {
    const turn = this.#next;
    if (!turn) return;
    this.#next = undefined;
    clearTimeout(this.#timer);
    turn.onAlone();
  }
}

/** All workers that this thread has created share it. */
export const gate = new Gate();
