import { setImmediate } from "../time.js";

/** The place of a last attempt in the line. */
export interface Turn {
  /** It is called when the job is first in line and no handler runs. */
  onAlone(): void;
}

/**
 * Lets a last attempt run alone, because it may kill the process and with it the jobs of every queue.
 *
 * The gate is closed while any job is in line. The first of them waits for the running handlers, and then runs.
 */
export class Gate {
  #running = 0;
  readonly #line: Turn[] = [];
  /** The first in line, while it waits for the running handlers. */
  #next: Turn | undefined;
  readonly #waiting: (() => void)[] = [];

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

  /** Takes a job out of the line, if it is still there. */
  end(turn: Turn): void {
    const place = this.#line.indexOf(turn);
    if (place >= 0) this.#line.splice(place, 1);
    if (place === 0) this.#advance();
  }

  #advance(): void {
    this.#next = this.#line[0];
    if (!this.closed) for (const retry of this.#waiting.splice(0)) setImmediate(retry);
    else if (this.#running === 0) this.#callNext();
  }

  #callNext(): void {
    const turn = this.#next;
    this.#next = undefined;
    turn?.onAlone();
  }
}

/** All workers that this thread has created share it. */
export const gate = new Gate();
