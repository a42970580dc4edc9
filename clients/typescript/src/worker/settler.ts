import { MAX_ITEMS, outcomeAt } from "../batch.js";
import type { SpoolraftError } from "../errors.js";
import type { Requests, Settle } from "../requests.js";
import { Failure, GATEWAY_ERRORS, History, isTemporary, type Limits, mayBeFromGateway, type Pace } from "../retry.js";
import { clearTimeout, setImmediate, setTimeout } from "../time.js";
import type { Transport } from "../transport.js";

const USUAL_REQUESTS = 2; // With this many in flight, settlements wait for one to end.
const MAX_WAIT = 20; // It limits that wait, so that slow requests do not hold up later settlements.
const MAX_REQUESTS = 8;

interface Attempt {
  settle: Settle;
  pace: Pace;
  resolve(failure: Failure | undefined): void;
}

/**
 * Lets concurrent settlements share requests, and never waits for a batch to fill. A retry shares a request only with
 * retries of the same operation, so it cannot delay the others.
 */
export class Settler {
  /** First attempts are under "", and retries under their operation. */
  readonly #waiting = new Map<string, Attempt[]>();
  #inFlight = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
  ) {}

  /** Returns the error on which it gives up. */
  async settle(settle: Settle, limits: Limits): Promise<SpoolraftError | undefined> {
    const pace = this.transport.pace(limits);
    const history = new History();
    for (;;) {
      const failure = await new Promise<Failure | undefined>((resolve) => this.#enqueue({ settle, pace, resolve }));
      if (!failure) return undefined;
      const error = history.record(failure, pace);
      // The attempt whose response was lost has probably succeeded, without a receipt.
      if (error.kind === "stale_token" && history.unknown) return undefined;
      const awaitsGateway = mayBeFromGateway(error) && pace.attempts <= GATEWAY_ERRORS;
      if (!(isTemporary(error) || awaitsGateway) || !(await pace.next(failure))) return error;
    }
  }

  /** Makes one attempt, and reports whether it has succeeded. */
  async tryPostpone(settle: Omit<Settle, "op">, limits: Limits): Promise<boolean> {
    const request = this.requests.postpone(settle);
    return !((await this.transport.attempt(request, this.transport.pace(limits))) instanceof Failure);
  }

  #enqueue(attempt: Attempt): void {
    const kind = attempt.pace.attempts === 1 ? "" : attempt.settle.op;
    if (this.#waiting.size === 0) setImmediate(() => this.#flush(USUAL_REQUESTS));
    const attempts = this.#waiting.get(kind);
    if (attempts) attempts.push(attempt);
    else this.#waiting.set(kind, [attempt]);
  }

  #flush(limit: number): void {
    for (const [kind, attempts] of this.#waiting) {
      if (this.#inFlight >= limit) break;
      this.#waiting.delete(kind);
      if (attempts.length > MAX_ITEMS) this.#waiting.set(kind, attempts.splice(MAX_ITEMS));
      void this.#send(attempts);
    }
    if (this.#waiting.size === 0 || limit === MAX_REQUESTS) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
    if (this.#waiting.size > 0) this.#timer ??= setTimeout(() => this.#flush(MAX_REQUESTS), MAX_WAIT);
  }

  async #send(attempts: Attempt[]): Promise<void> {
    const { transport, requests } = this;
    const { pace } = attempts.reduce((a, b) => (b.pace.timeout > a.pace.timeout ? b : a));
    const settles = attempts.map((attempt) => attempt.settle);
    this.#inFlight++;
    // Proxies, metrics and fault rules know a single request by its operation.
    const outcomes = await (settles.length === 1
      ? transport.attempt(requests.settle(settles[0]), pace)
      : transport.attempt(requests.settleBatch(settles), pace));
    this.#inFlight--;
    if (outcomes instanceof Failure && outcomes.tooLargeForProxy && attempts.length > 1) {
      const half = Math.floor(attempts.length / 2);
      await this.#send(attempts.slice(0, half));
      return this.#send(attempts.slice(half));
    }
    for (const [i, attempt] of attempts.entries()) {
      const outcome = outcomes && outcomeAt(outcomes, i);
      if (pace.attempts === 1) attempt.pace.shortcut = pace.shortcut;
      attempt.resolve(outcome instanceof Failure ? outcome : undefined);
    }
    this.#flush(USUAL_REQUESTS);
  }
}
