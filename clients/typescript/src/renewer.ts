import { Batch } from "./batch.js";
import { leaseIsGone, SpoolraftError } from "./errors.js";
import type { Requests, Terms } from "./requests.js";
import { ERROR_PAUSE, failoverWithin } from "./retry.js";
import { clamp, now, sleep, stopwatch, TICK } from "./time.js";
import type { Transport } from "./transport.js";

const LONGEST_PAUSE = 4000; // Only a renewal tells a worker that its message was cancelled or purged.
const USUAL_LENGTH = 300_000;

export class Lease {
  /** When it may join the renewal of another lease. */
  earliest = 0;
  due = 0;
  /** It is left to expire unless this is reset in time. */
  suspended = false;
  /** Its expiry can fail a last attempt. */
  counts = false;
  /** How long the last response may have waited in a buffer, and so how much earlier the lease may end. */
  age = 0;
  /** How long a full lease lasts. It has the usual length until a response reports one. */
  length = USUAL_LENGTH;
  /** From this time on, a failed renewal is worth reporting. */
  #reportFrom = 0;

  constructor(
    readonly token: string,
    public deadline: number,
  ) {}

  get lost(): boolean {
    return now() >= this.deadline;
  }

  get surelyLeft(): number {
    return this.deadline - this.age - now();
  }

  /** Takes the time until the deadline for the length of a full lease, if there is a deadline. */
  noteFullLength(): void {
    if (this.deadline < Infinity) this.length = this.deadline - now();
  }

  /** Plans the next renewal after a response has confirmed the lease, which has `left` to run. */
  confirm(left: number, latest = LONGEST_PAUSE): void {
    const time = now();
    this.#reportFrom = time + Math.min(left, this.length) / 3;
    this.#plan(time, Math.min(left / 3, latest));
  }

  /** Plans another attempt. It returns true for the first failure after a third of the lease has passed. */
  noteFailure(): boolean {
    const time = now();
    this.#plan(time, clamp((this.deadline - time) / 6, 100, ERROR_PAUSE));
    const worthReporting = time >= this.#reportFrom;
    if (worthReporting) this.#reportFrom = Infinity;
    return worthReporting;
  }

  #plan(time: number, pause: number): void {
    this.due = time + pause;
    this.earliest = time + pause / 2;
  }
}

/**
 * Renews leases of one queue in shared requests. A lease is due when a third of its remaining time has passed, or after
 * four seconds. Leases that are halfway there are renewed with it, so the number of requests does not depend on the
 * number of leases.
 */
export class Renewer {
  readonly leases = new Set<Lease>();
  closed = false;
  #round: Promise<void> | undefined;

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
    private readonly terms: Terms,
  ) {}

  /** Renews until `closed` is set. */
  async run(onError?: (error: SpoolraftError) => void): Promise<void> {
    for (; !this.closed; await sleep(TICK)) {
      for (const counts of [false, true]) {
        this.#round = this.#renewDue(counts, onError);
        await this.#round;
      }
    }
  }

  /** Renews a lease at once, and sets whether this and the later renewals make a last attempt count. */
  async renewAs(lease: Lease, counts: boolean): Promise<void> {
    lease.counts = counts;
    await this.#round; // It could undo the new terms.
    await this.#renew([lease], counts);
  }

  async #renewDue(counts: boolean, onError?: (error: SpoolraftError) => void): Promise<void> {
    const time = now();
    const isReady = (lease: Lease) => !lease.suspended && lease.earliest <= time && !lease.lost;
    const ready = [...this.leases].filter((lease) => lease.counts === counts && isReady(lease));
    if (!ready.some((lease) => lease.due <= time)) return;
    let failure: SpoolraftError | undefined;
    for (const [lease, error] of await this.#renew(ready, counts)) {
      const mayRecover = !leaseIsGone(error) && this.leases.has(lease);
      if (mayRecover && lease.noteFailure()) failure = error;
    }
    if (failure) onError?.(failure);
  }

  /** Moves the deadlines, and returns the errors of the leases that were not renewed. */
  async #renew(leases: Lease[], counts: boolean): Promise<Map<Lease, SpoolraftError>> {
    const terms = counts ? { leaseMs: this.terms.leaseMs } : this.terms;
    const limits = {
      lastStart: () => leases.reduce((last, lease) => Math.max(last, this.leases.has(lease) ? lease.deadline : 0), 0),
      end: () => (this.closed ? 0 : Infinity),
      firstTimeout: failoverWithin(leases.reduce((first, lease) => Math.min(first, lease.deadline), Infinity)),
    };
    const batch = new Batch<string>(this.transport, (part) => this.requests.renewals(part, terms), limits);
    const elapsed = stopwatch();
    const results = await batch.run(leases.map((lease) => lease.token));
    const errors = new Map<Lease, SpoolraftError>();
    for (const [i, result] of results.entries()) {
      const lease = leases[i];
      if (result instanceof SpoolraftError) {
        errors.set(lease, result);
        if (leaseIsGone(result)) lease.deadline = Math.min(lease.deadline, now());
      } else {
        lease.deadline = result.deadline ?? Infinity;
        lease.age = elapsed();
        lease.noteFullLength();
        lease.confirm(lease.deadline - now());
      }
    }
    return errors;
  }
}
