import { Batch, type Callers, type Item } from "./batch.js";
import { FORGOTTEN, type SendCall } from "./calls.js";
import { OutcomeUnknownError, RefusedError, SpoolraftError, UnavailableError } from "./errors.js";
import { type Encoded, type Sent, sentAs } from "./message.js";
import type { Destination, Requests } from "./requests.js";
import type { Failure } from "./retry.js";
import type { Member } from "./sharer.js";
import { clearInterval, setInterval, TICK } from "./time.js";
import type { Transport } from "./transport.js";

export interface Send {
  to: Destination;
  message: Encoded;
  size: number;
  signal?: AbortSignal;
}

export type Sending = Member<Send, Sent>;

/**
 * Carries the sends of several callers as one batch, through all its attempts. Each gets its result as soon as that is
 * final. A caller's signal ends only its own send, and the request ends with the last.
 */
export class SharedSend implements Callers<Sending> {
  /** The members that wait for a result, each with the error of its latest attempt. */
  readonly #waiting: Map<Sending, SpoolraftError | undefined>;
  readonly #controller = new AbortController();
  #attempt: "none" | "leaving" | "left" = "none";

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
    private readonly members: Sending[],
  ) {
    this.#waiting = new Map(members.map((member) => [member, undefined]));
  }

  async run(endTurn: () => void): Promise<void> {
    const { transport, requests, members } = this;
    const { to } = members[0].value;
    const build = (part: Sending[]) => {
      const messages = part.map(({ value }) => value.message);
      return { ...requests.sendBatch(to, messages), onLeave: () => (this.#attempt = "left") };
    };
    const limits = { signal: this.#controller.signal, end: () => (this.#calledOff ? -Infinity : Infinity), endTurn };
    const batch = new Batch<Sending>(transport, build, limits, { single: () => undefined, callers: this });
    const watch = setInterval(() => this.#endAborted(), TICK);
    const results = await batch
      .run(members, ({ value }) => ({ size: value.size, idempotent: value.message.keyed }))
      .finally(() => clearInterval(watch));
    for (const [i, member] of members.entries()) if (this.#waiting.has(member)) member.reject(results[i]);
  }

  /** An attempt that has not left yet must not carry the message of a caller that has given up. */
  get #calledOff(): boolean {
    return this.#attempt === "leaving" && this.#waiting.keys().some(({ value }) => value.signal?.aborted);
  }

  awaited(items: Item<Sending>[]): Item<Sending>[] {
    this.#endAborted();
    return items.filter(({ value }) => this.#waiting.has(value));
  }

  beginAttempt(): void {
    this.#attempt = "leaving";
  }

  endAttempt(): boolean {
    const counts = !this.#calledOff;
    this.#attempt = "none";
    return counts;
  }

  repeat({ value: member, result }: Item<Sending>): void {
    if (this.#waiting.has(member) && result instanceof SpoolraftError) this.#waiting.set(member, result);
  }

  finish(item: Item<Sending>, failure: Failure | undefined, shared: SendCall | undefined): void {
    const { value: member, result } = item;
    if (!result || !this.#waiting.delete(member)) return;
    if (!(result instanceof SpoolraftError)) member.resolve(sentAs(member.value.message, result));
    else if (failure && mayBeAnothersFault(failure))
      this.#alone(item, result, shared).then(member.resolve, member.reject);
    else member.reject(result);
  }

  /** Continues a send by itself, under the name of the shared call. */
  #alone(item: Item<Sending>, error: SpoolraftError, shared: SendCall | undefined): Promise<Sent> {
    const { transport, requests } = this;
    const { to, message, signal } = item.value.value;
    return transport.sendCall(true, message.keyed, (send) => {
      if (shared) send?.takeOver(shared, item.position, error);
      return transport.complete(requests.send(to, message), transport.pace({ signal }), send, item.history);
    });
  }

  #endAborted(): void {
    if (this.#attempt === "leaving") return;
    for (const [member, error] of this.#waiting) {
      const { signal } = member.value;
      if (!signal?.aborted) continue;
      member.reject(abortError(this.#attempt === "left" || error instanceof OutcomeUnknownError, signal.reason));
      this.#waiting.delete(member);
      if (this.#waiting.size === 0) this.#controller.abort(signal.reason);
    }
  }
}

function abortError(inDoubt: boolean, cause: unknown): SpoolraftError {
  return inDoubt
    ? new OutcomeUnknownError("The call was aborted after its request had left, so the outcome is unknown.", { cause })
    : new UnavailableError("The call was aborted, and its message was not stored.", { cause });
}

/** Reports whether another message or the form of a batch may have caused a refusal. */
function mayBeAnothersFault({ error, retryable }: Failure): boolean {
  const concernsOthers = !error.kind || error.kind === "predecessor_failed" || error.kind === FORGOTTEN;
  return error instanceof RefusedError && !retryable && concernsOthers;
}
