import { Batch } from "./batch.js";
import { leaseIsGone, requestError, SpoolraftError } from "./errors.js";
import type { Requests } from "./requests.js";
import { ERROR_PAUSE, failoverWithin } from "./retry.js";
import { clamp, now, sleep, stopwatch, TICK } from "./time.js";
import type { Transport } from "./transport.js";

export class Lease {
  /** When it may join the renewal of another lease. */
  earliest = 0;
  due = 0;
  /** It is left to expire unless this is reset in time. */
  suspended = false;
  /** How long the last response may have waited in a buffer, and so how much earlier the lease may end. */
  age = 0;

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

  renewAfter(pause = (this.deadline - now()) / 3): void {
    this.due = now() + pause;
    this.earliest = now() + pause / 2;
  }
}

/**
 * Renews leases of one queue in shared requests. A lease is due when a third of its remaining time has passed. Leases
 * that are halfway there are renewed with it, so the number of requests does not depend on the number of leases.
 */
export class Renewer {
  readonly leases = new Set<Lease>();
  closed = false;

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
    private readonly leaseMs: number | undefined,
  ) {}

  /** Renews until `closed` is set. */
  async run(onError?: (error: SpoolraftError) => void): Promise<void> {
    for (; !this.closed; await sleep(TICK)) {
      const time = now();
      const ready = [...this.leases].filter((lease) => !lease.suspended && lease.earliest <= time && !lease.lost);
      if (!ready.some((lease) => lease.due <= time)) continue;
      let failure: SpoolraftError | undefined;
      const elapsed = stopwatch();
      for (const [i, result] of (await this.#renew(ready)).entries()) {
        const lease = ready[i];
        if (typeof result === "number") {
          lease.deadline = result;
          lease.age = elapsed();
          lease.renewAfter();
        } else if (leaseIsGone(result)) {
          lease.deadline = Math.min(lease.deadline, now());
        } else if (this.leases.has(lease)) {
          lease.renewAfter(clamp((lease.deadline - now()) / 6, 100, ERROR_PAUSE));
          failure = result;
        }
      }
      if (failure) onError?.(failure);
    }
  }

  /**
   * Returns the new deadlines. The response to a batch does not say how much time remains, so one lease is renewed
   * alone at the same time, and its remaining time stands for all.
   */
  async #renew(leases: Lease[]): Promise<(number | SpoolraftError)[]> {
    const { transport, requests, leaseMs } = this;
    const limits = {
      lastStart: () => leases.reduce((last, lease) => Math.max(last, this.leases.has(lease) ? lease.deadline : 0), 0),
      end: () => (this.closed ? 0 : Infinity),
      firstTimeout: failoverWithin(leases.reduce((first, lease) => Math.min(first, lease.deadline), Infinity)),
    };
    const remaining = (token: string) =>
      transport.call(requests.renew(token, leaseMs), transport.pace(limits)).then((end) => end - now(), requestError);

    const [first, ...others] = leases.map((lease) => lease.token);
    const batch = new Batch<string>(transport, (part) => requests.renewBatch(part, leaseMs), limits)
      .run(others)
      .then((outcomes) => ({ outcomes, renewedAt: now() }));
    let left = await remaining(first);
    const results = [typeof left === "number" ? now() + left : left];
    const { outcomes, renewedAt } = await batch;
    for (const [i, outcome] of outcomes.entries()) {
      if (outcome instanceof SpoolraftError) {
        results.push(outcome);
        continue;
      }
      if (leaseIsGone(left)) left = await remaining(others[i]);
      results.push(typeof left === "number" ? renewedAt + left : left);
    }
    return results;
  }
}
