import { Batch, type Callers, type Item } from "./batch.js";
import { FORGOTTEN, type SendCall } from "./calls.js";
import { OutcomeUnknownError, RefusedError, SpoolraftError, UnavailableError } from "./errors.js";
import type { Failure } from "./retry.js";
import type { Member } from "./sharer.js";
import { clearInterval, setInterval, TICK } from "./time.js";
import type { Transport } from "./transport.js";
import type { Write } from "./writes.js";

export type Writing = Member<Write, unknown>;

/**
 * Carries the writes of several callers as one batch, through all its attempts. Each gets its result as soon as that is
 * final. A caller's signal ends only its own write, and the request ends with the last.
 */
export class SharedCall implements Callers<Writing> {
  /** The members that wait for a result, each with the error of its latest attempt. */
  readonly #waiting: Map<Writing, SpoolraftError | undefined>;
  readonly #controller = new AbortController();
  #attempt: "none" | "leaving" | "left" = "none";

  constructor(
    private readonly transport: Transport,
    private readonly members: Writing[],
  ) {
    this.#waiting = new Map(members.map((member) => [member, undefined]));
  }

  async run(endTurn: () => void): Promise<void> {
    const { transport, members } = this;
    const first = members[0].value;
    const build = (part: Writing[]) => {
      const writes = part.map(({ value }) => value);
      return { ...first.batch(writes), onLeave: () => (this.#attempt = "left") };
    };
    const limits = { signal: this.#controller.signal, end: () => (this.#calledOff ? -Infinity : Infinity), endTurn };
    const batch = new Batch<Writing>(transport, build, limits, { stores: first.stores, callers: this });
    const watch = setInterval(() => this.#endAborted(), TICK);
    const results = await batch
      .run(members, ({ value }) => ({ size: value.size, idempotent: value.idempotent }))
      .finally(() => clearInterval(watch));
    for (const [i, member] of members.entries()) if (this.#waiting.has(member)) member.reject(results[i]);
  }

  /** An attempt that has not left yet must not carry the message of a caller that has given up. */
  get #calledOff(): boolean {
    return this.#attempt === "leaving" && this.#waiting.keys().some(({ value }) => value.signal?.aborted);
  }

  awaited(items: Item<Writing>[]): Item<Writing>[] {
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

  repeat({ value: member, result }: Item<Writing>): void {
    if (this.#waiting.has(member) && result instanceof SpoolraftError) this.#waiting.set(member, result);
  }

  finish(item: Item<Writing>, failure: Failure | undefined, shared: SendCall | undefined): void {
    const { value: member, result } = item;
    if (!result || !this.#waiting.delete(member)) return;
    if (!(result instanceof SpoolraftError)) member.resolve(member.value.result(result));
    else if (failure && mayBeAnothersFault(failure))
      this.#alone(item, result, shared).then(member.resolve, member.reject);
    else member.reject(result);
  }

  /** Continues a write by itself, under the name of the shared call. */
  #alone(item: Item<Writing>, error: SpoolraftError, shared: SendCall | undefined): Promise<unknown> {
    const { transport } = this;
    const write = item.value.value;
    return transport.sendCall(write.stores, write.idempotent, (send) => {
      if (shared) send?.takeOver(shared, item.position, error);
      return transport.complete(write.request(), transport.pace({ signal: write.signal }), send, item.history);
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
    : new UnavailableError("The call was aborted, and changed nothing.", { cause });
}

/** Reports whether another message or the form of a batch may have caused a refusal. */
function mayBeAnothersFault({ error, retryable }: Failure): boolean {
  const concernsOthers = !error.kind || error.kind === "predecessor_failed" || error.kind === FORGOTTEN;
  return error instanceof RefusedError && !retryable && concernsOthers;
}
