// Splits batches into requests, and retries single items.

import type { SendCall } from "./calls.js";
import { RefusedError, type SpoolraftError, UnavailableError } from "./errors.js";
import { Failure, History, type Limits, type Pace } from "./retry.js";
import { now } from "./time.js";
import type { Request, Transport } from "./transport.js";

export const MAX_ITEMS = 1000;
/** It stands for the bytes that an item takes beside its payload and attributes. */
const ITEM_WEIGHT = 128;

export interface Success {
  status: number;
  id?: string;
  copies?: number;
  resultToken?: string;
  /** When a renewed lease ends. */
  deadline?: number;
}

export type Outcomes = (Success | Failure)[];
type Build<T> = (values: T[]) => Request<Outcomes>;

interface Traits {
  size: number;
  idempotent: boolean;
  /** Identifies the group among those of all tenants. */
  group?: string;
}

export interface Item<T> extends Traits {
  value: T;
  /** Its position in the call of its part. */
  position: number;
  history: History;
  result?: Success | SpoolraftError;
}

/** Follows the attempts at a batch whose values have callers of their own. */
export interface Callers<T> {
  /** Returns the items whose callers still wait. */
  awaited(items: Item<T>[]): Item<T>[];
  beginAttempt(): void;
  /** Returns false if the attempt was called off before it left. */
  endAttempt(): boolean;
  /** Says that an item has failed, and may be retried. */
  repeat(item: Item<T>): void;
  /** Says that an item's result is final. */
  finish(item: Item<T>, failure: Failure | undefined, send: SendCall | undefined): void;
}

interface Options<T> {
  /** The values are sends or publishes, whose calls are named. */
  stores?: boolean;
  callers?: Callers<T>;
}

export function outcomeAt(outcomes: Outcomes | Failure, index: number): Success | Failure {
  return outcomes instanceof Failure ? outcomes : outcomes[index];
}

/** Returns the leading items that fit into `limit` bytes and pass the proxy, and always at least one. */
export function fitting<T extends { size: number }>({ proxyLimit }: Transport, items: T[], limit: number): T[] {
  let size = 0;
  return items.filter((item, i) => {
    size += item.size;
    return i === 0 || (size <= limit && size + (i + 1) * ITEM_WEIGHT <= proxyLimit);
  });
}

/** Makes later requests smaller than one that a proxy has refused. */
function noteTooLarge(transport: Transport, items: { size: number }[]): void {
  const weight = items.reduce((sum, item) => sum + item.size + ITEM_WEIGHT, 0);
  transport.proxyLimit = Math.min(transport.proxyLimit, weight / 2);
}

/** Runs values in as many requests as they need. */
export class Batch<T> {
  readonly #failedGroups = new Set<string | undefined>();

  constructor(
    private readonly transport: Transport,
    private readonly build: Build<T>,
    private readonly limits: Limits,
    private readonly options: Options<T> = {},
  ) {}

  async run(values: T[], traits?: (value: T) => Traits): Promise<(Success | SpoolraftError)[]> {
    const items = values.map(
      (value): Item<T> => ({
        size: 0,
        idempotent: true,
        ...traits?.(value),
        value,
        position: 0,
        history: new History(),
      }),
    );
    let outage: SpoolraftError | undefined;
    for (let start = 0; start < items.length && !outage;) {
      const part = fitting(this.transport, items.slice(start, start + MAX_ITEMS), this.transport.batchBytes.size);
      start += part.length;
      for (const [position, item] of part.entries()) item.position = position;
      const keyed = part.every((item) => item.idempotent);
      outage = await this.transport.sendCall(this.options.stores, keyed, (send) => this.#runPart(part, send));
    }
    const unsent = `It was not sent, because an earlier request of the batch failed${outage ? `: ${outage.message}` : "."}`;
    return items.map((item) => item.result ?? new UnavailableError(unsent));
  }

  #withoutFailedGroups(items: Item<T>[]): Item<T>[] {
    for (const item of items.filter(({ group }) => this.#failedGroups.has(group))) {
      const message = "It was not sent, because an earlier message of its group failed. Send that message first.";
      item.result ??= new RefusedError(message, { status: 409, kind: "predecessor_failed" });
    }
    return items.filter(({ group }) => !this.#failedGroups.has(group));
  }

  /** Returns an error if it gave up on a cluster that accepts no requests. */
  async #runPart(part: Item<T>[], send?: SendCall): Promise<SpoolraftError | undefined> {
    const { transport } = this;
    const pace = transport.pace(this.limits);
    const { callers } = this.options;
    let pending = this.#withoutFailedGroups(part);
    for (;;) {
      pending = callers?.awaited(pending) ?? pending;
      if (pending.length === 0) return undefined;
      // A request that has failed may have been too large for the link.
      const sent = fitting(transport, pending, pace.attempts === 1 ? Infinity : transport.batchBytes.size);
      callers?.beginAttempt();
      const outcomes = await this.#attempt(sent, pace, send);
      if (callers?.endAttempt() === false) continue;
      if (outcomes instanceof Failure && outcomes.tooLargeForProxy && sent.length > 1) {
        noteTooLarge(transport, sent);
        continue;
      }
      const { repeat, last } = this.#record(sent, outcomes, pace, send);
      const rest = this.#withoutFailedGroups(pending.slice(sent.length));
      const late = pace.over && rest.some((item) => item.history.unknown); // It could miss the deduplication window.
      pending = [...repeat, ...rest];
      if (late || (last && !(await pace.next(last)))) {
        for (const { group } of pending) if (group) this.#failedGroups.add(group);
        return outcomes instanceof Failure ? outcomes.error : undefined;
      }
    }
  }

  async #attempt(items: Item<T>[], pace: Pace, send?: SendCall): Promise<Outcomes | Failure> {
    const began = now();
    const size = items.reduce((sum, item) => sum + item.size, 0);
    const positions = items.map((item) => item.position);
    const outcomes = await this.transport.attempt(this.build(items.map((item) => item.value)), pace, send, positions);
    if (size === 0) return outcomes;
    if (!(outcomes instanceof Failure)) this.transport.batchBytes.fit(size, now() - began);
    else if (outcomes.timedOut || outcomes.error.status === 408) this.transport.batchBytes.shrink(size);
    return outcomes;
  }

  /** Returns the items to retry, and the failure that decides when. */
  #record(
    items: Item<T>[],
    outcomes: Outcomes | Failure,
    pace: Pace,
    send?: SendCall,
  ): { repeat: Item<T>[]; last?: Failure } {
    const repeat: Item<T>[] = [];
    let last: Failure | undefined;
    for (const [i, item] of items.entries()) {
      const outcome = outcomeAt(outcomes, i);
      item.result = outcome instanceof Failure ? item.history.record(outcome, pace) : outcome;
      const failure = outcome instanceof Failure ? outcome : undefined;
      if (failure && this.#failedGroups.has(item.group)) continue;
      const mayRetry = failure?.mayRetry(item.idempotent, send);
      const followsRetry = failure?.error.kind === "predecessor_failed" && last !== undefined;
      if (mayRetry) last = failure;
      if (mayRetry || followsRetry) {
        repeat.push(item);
        this.options.callers?.repeat(item);
      } else {
        if (failure && item.group) this.#failedGroups.add(item.group);
        this.options.callers?.finish(item, failure, send);
      }
    }
    return { repeat, last };
  }
}
