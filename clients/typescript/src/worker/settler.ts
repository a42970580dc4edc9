import { fitting, MAX_ITEMS, outcomeAt } from "../batch.js";
import type { SpoolraftError } from "../errors.js";
import { LARGE_BODY } from "../link.js";
import { inPlace, type Requests, type Settle } from "../requests.js";
import { Failure, GATEWAY_ERRORS, History, isTemporary, type Limits, mayBeFromGateway, type Pace } from "../retry.js";
import { type Member, Sharer } from "../sharer.js";
import type { Transport } from "../transport.js";

const MAX_REQUESTS = 8;
const MAX_RESULT_BYTES = 256 << 10; // The results of a shared request have at most this size. A larger one goes alone.
export const TOO_LARGE = 413;

interface Attempt {
  settle: Settle;
  pace: Pace;
  /** The bytes of its result. */
  size: number;
}

/**
 * Settles messages in shared requests. A retry shares a request only with retries of the same operation, so it cannot
 * delay the others.
 */
export class Settler {
  readonly #sharer = new Sharer<Attempt, Failure | undefined>({
    maxRequests: MAX_REQUESTS,
    fitting: (waiting) => this.#fitting(waiting.slice(0, MAX_ITEMS).map(({ value }) => value)),
    request: (members) => this.#refillOrRequest(members),
  });

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
    /** It may store acks together with a receive for their slots, and reports whether it has. */
    private readonly refill: (acks: Settle[]) => Promise<boolean>,
  ) {}

  /** Returns the error on which it gives up. `onDelay` is called once, if it still retries after a round of the nodes. */
  async settle(
    settle: Settle,
    limits: Limits,
    onDelay?: (error: SpoolraftError) => void,
  ): Promise<SpoolraftError | undefined> {
    const size = settle.output?.length ?? 0;
    const pace = this.transport.pace(limits);
    const history = new History();
    for (;;) {
      const lane = pace.attempts === 1 ? "first" : settle.op;
      const failure = await this.#sharer.share(lane, { settle, pace, size });
      if (!failure) return undefined;
      const error = history.record(failure, pace);
      // The attempt whose response was lost has probably succeeded, without a receipt.
      if (error.kind === "stale_token" && history.unknown) return undefined;
      if (settle.output && error.status === TOO_LARGE) return error;
      const awaitsGateway = mayBeFromGateway(error) && pace.attempts <= GATEWAY_ERRORS;
      if (!(isTemporary(error) || awaitsGateway) || !(await pace.next(failure))) return error;
      if (pace.attempts === this.transport.config.nodes.length + 2) onDelay?.(error);
    }
  }

  #fitting(attempts: Attempt[]): number {
    return fitting(this.transport, attempts, MAX_RESULT_BYTES).length;
  }

  async #refillOrRequest(members: Member<Attempt, Failure | undefined>[]): Promise<void> {
    const areNewAcks = members.every(({ value }) => value.pace.attempts === 1 && value.settle.op === "ack");
    const isLarge = members[0].value.size > LARGE_BODY; // Its upload would delay the messages of the receive.
    const stored = areNewAcks && !isLarge && (await this.refill(members.map(({ value }) => value.settle)));
    if (!stored) return this.#request(members);
    for (const { resolve } of members) resolve(undefined);
  }

  async #request(members: Member<Attempt, Failure | undefined>[]): Promise<void> {
    const { transport, requests } = this;
    const attempts = members.map((member) => member.value);
    const { pace } = attempts.reduce((a, b) => (b.pace.timeout > a.pace.timeout ? b : a));
    const settles = attempts.map((attempt) => attempt.settle);
    // Proxies, metrics and fault rules know a single request by its operation.
    const outcomes = await (settles.length === 1
      ? transport.attempt(inPlace(requests.settle(settles[0])), pace)
      : transport.attempt(inPlace(requests.settleBatch(settles)), pace));
    if (outcomes instanceof Failure && outcomes.tooLargeForProxy && members.length > 1) {
      const half = Math.floor(members.length / 2);
      await this.#request(members.slice(0, half));
      return this.#request(members.slice(half));
    }
    for (const [i, { value, resolve }] of members.entries()) {
      const outcome = outcomes && outcomeAt(outcomes, i);
      if (pace.attempts === 1) value.pace.shortcut = pace.shortcut;
      resolve(outcome instanceof Failure ? outcome : undefined);
    }
  }
}
