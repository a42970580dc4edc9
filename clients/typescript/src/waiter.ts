// Waits for messages to end, in shared long polls.

import { MAX_ITEMS } from "./batch.js";
import type { Requests, Until } from "./requests.js";
import { ERROR_PAUSE, Failure } from "./retry.js";
import { itemOf, type MessageRef, Status, type StatusItem, UnfinishedError, type WaitItem } from "./status.js";
import { clearInterval, setImmediate, setInterval, setTimeout, TICK } from "./time.js";
import type { Transport } from "./transport.js";

const FIRST_POLL_WAIT = 2_000; // so that a mistake, a node that hangs and the reference with which to resume are soon known
const POLL_WAIT = 20_000;
const USUAL_REQUESTS = 16;
const COLLECT_FOR = 2; // New waits are collected for this long for each request beyond the usual number.

/** One caller's wait for one message. */
class Awaited {
  readonly #outcome = Promise.withResolvers<Status>();
  readonly status = this.#outcome.promise;
  item: WaitItem;
  /** Its caller has an outcome, or no longer wants one. */
  done = false;
  /** The id in the first response. Later requests may name a later stage. */
  #id: string | undefined;

  constructor(
    private ref: MessageRef,
    private readonly signal: AbortSignal | undefined,
  ) {
    this.item = itemOf(ref);
  }

  get isNew(): boolean {
    return this.#id === undefined;
  }

  update(item: StatusItem): void {
    const hasEnded = item.state !== "waiting" && item.state !== "running";
    const id = this.#id ?? item.id;
    this.#id = id;
    if (hasEnded && !item.omitted) {
      this.done = true;
      this.#outcome.resolve(new Status(id === item.id ? item : { ...item, id, lastId: item.lastId ?? item.id }));
    } else if (item.resultToken) {
      this.ref = item.resultToken;
      this.item = itemOf(this.ref);
    }
  }

  fail(error: unknown): void {
    this.done = true;
    this.#outcome.reject(error);
  }

  endIfAborted(): void {
    const { ref, signal } = this;
    if (this.done || !signal?.aborted) return;
    const givenId = typeof ref === "object" && "id" in ref ? ref.id : undefined;
    this.fail(new UnfinishedError(ref, this.#id ?? givenId, signal.reason));
  }
}

/** Returns the waits whose callers still want a status. */
function stillAwaited(waits: Awaited[]): Awaited[] {
  for (const wait of waits) wait.endIfAborted();
  return waits.filter((wait) => !wait.done);
}

export class Waiter {
  /** The single waits for the next request. */
  readonly #collected: Awaited[] = [];
  #open = 0;

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
  ) {}

  /** Returns the status of a message when it has ended. The waits of one turn of the event loop share a request. */
  one(ref: MessageRef, signal: AbortSignal | undefined): Promise<Status> {
    const wait = new Awaited(ref, signal);
    this.#collect([wait]);
    return wait.status;
  }

  async all(refs: MessageRef[], signal: AbortSignal | undefined): Promise<Status[]> {
    const waits = refs.map((ref) => new Awaited(ref, signal));
    this.#start(waits, "all");
    try {
      return await Promise.all(waits.map((wait) => wait.status));
    } finally {
      for (const wait of waits) wait.done = true;
    }
  }

  #collect(waits: Awaited[]): void {
    const isPlanned = this.#collected.length > 0;
    this.#collected.push(...waits);
    if (isPlanned) return;
    const start = () => this.#start(this.#collected.splice(0), "any");
    const surplus = this.#open - USUAL_REQUESTS;
    if (surplus > 0) setTimeout(start, COLLECT_FOR * surplus);
    else setImmediate(start);
  }

  #start(waits: Awaited[], until: Until): void {
    const left = stillAwaited(waits);
    while (left.length > 0) void this.#poll(left.splice(0, MAX_ITEMS), until);
  }

  #continue(waits: Awaited[], until: Until): void {
    if (until === "all") this.#start(waits, until);
    else if (waits.length > 0) this.#collect(waits);
  }

  async #poll(waits: Awaited[], until: Until): Promise<void> {
    const unavailable: Awaited[] = [];
    const answered: Awaited[] = [];
    try {
      for (const [i, item] of (await this.#request(waits, until)).entries()) {
        if (item instanceof Failure) {
          if (item.retryable) unavailable.push(waits[i]);
          else waits[i].fail(item.error);
        } else {
          waits[i].update(item);
          answered.push(waits[i]);
        }
      }
    } catch (error) {
      for (const wait of waits) wait.fail(error);
    }
    this.#continue(stillAwaited(answered), until);
    if (unavailable.length > 0) setTimeout(() => this.#continue(unavailable, until), ERROR_PAUSE);
  }

  /** Makes one long poll, and retries it for as long as anybody awaits it. */
  async #request(waits: Awaited[], until: Until): Promise<(StatusItem | Failure)[]> {
    const { transport } = this;
    const pace = transport.pace({
      lastStart: transport.config.retryForMs > 0 ? () => Infinity : undefined,
      end: () => (waits.every((wait) => wait.done) ? -Infinity : Infinity),
    });
    const items = waits.map((wait) => wait.item);
    const waitMs = waits.some((wait) => wait.isNew) ? FIRST_POLL_WAIT : POLL_WAIT;
    const watch = setInterval(stillAwaited, TICK, waits);
    this.#open++;
    try {
      return await transport.call(this.requests.wait(items, until, waitMs), pace);
    } finally {
      this.#open--;
      clearInterval(watch);
    }
  }
}
