import { types } from "node:util";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { AnyPayloads, CallOptions, Name } from "../admin.js";
import { decodeDeliveries } from "../binary.js";
import { checkMs, checkOptions, checkText } from "../check.js";
import type { Client } from "../client.js";
import { type CancelReason, Delivery, type Reporter } from "../delivery.js";
import { describe } from "../errors.js";
import { wrapHandler } from "../middleware.js";
import { LONGEST_LEASE } from "../requests.js";
import { clamp, clearTimeout, LONGEST_DELAY, now, setImmediate, setTimeout, timeOrigin } from "../time.js";
import type { Transport } from "../transport.js";
import { Admission } from "./admission.js";
import { gate } from "./gate.js";
import { type Handler, handle, keepingResult, type Result } from "./handler.js";
import { log } from "./log.js";
import {
  CANCEL_GRACE,
  claim,
  type FromEngine,
  type Offer,
  type Plan,
  pinResult,
  Stage,
  type ToEngine,
  unpack,
} from "./protocol.js";
import { Slots } from "./slots.js";
import { runEngine } from "./thread.js";

const FULL_PAUSE = 200; // A message whose successor found no room keeps its slot this long, which slows futile calls.
const FULL_DELAY = 2000; // It then waits this long in its queue.

export interface WorkerOptions<T = unknown> {
  /** How many messages are handled at a time. The default is 1. */
  concurrency?: number;
  /** Lets fast handlers lease messages a moment before a slot is free. The default is true. */
  prefetch?: boolean;
  /** Limits one call of the handler. A timeout counts as a retry. */
  timeoutMs?: number;
  /** How long handlers may continue at shutdown. The default is 30 seconds. */
  drainTimeoutMs?: number;
  /** Replaces the queue's lease timeout, which is how long the messages of a crashed worker wait. */
  leaseMs?: number;
  /** Returns the milliseconds before a failed message is retried, or undefined for the default. */
  backoff?: (delivery: Delivery<T>, error: unknown) => number | undefined;
  /** Gets what a handler throws, with its delivery, and the worker's own problems. The default prints them. */
  onError?: (error: unknown, delivery?: Delivery<T>) => void;
}

interface Call<T> {
  delivery: Delivery<T>;
  timedOut?: boolean;
  abandon?: NodeJS.Timeout;
}

/** Passes each message of a queue to a handler. Another thread renews the leases, even if the event loop is blocked. */
export class Worker<P extends object = AnyPayloads, Q extends Name<P> = Name<P>> {
  readonly #plan: Plan;
  readonly #transport: Transport;
  readonly #handler: Handler<P[Q]>;
  readonly #reporter: Reporter;
  readonly #options: WorkerOptions<P[Q]>;
  readonly #calls = new Map<number, Call<P[Q]>>();
  #slots: Slots | undefined;
  readonly #admission = new Admission({
    start: (offer, index) => void this.#start(offer, index),
    skip: (job) => this.#slots?.free(job),
    renewAs: (job, counts) => this.#post({ type: "renewAs", job, counts }),
  });
  readonly #succeeded: number[] = [];
  #port: MessagePort | undefined;
  #running: Promise<void> | undefined;
  #stopping = false;
  #pausedUntil = 0;
  #fatal: unknown;
  /** @internal It is called as soon as the worker cannot continue, while handlers may still be running. */
  onFatal: (() => void) | undefined;

  constructor(client: Client<P>, queue: Q, handler: Handler<P[Q]>, options: WorkerOptions<P[Q]> = {}) {
    checkOptions(options, "concurrency", "prefetch", "timeoutMs", "drainTimeoutMs", "leaseMs", "backoff", "onError");
    const { concurrency = 1, timeoutMs = Infinity, drainTimeoutMs = 30_000, leaseMs, backoff, onError } = options;
    const { prefetch = true } = options;
    checkText("The name of the queue", queue);
    if (typeof handler !== "function" || types.isGeneratorFunction(handler)) {
      throw new TypeError("The handler must be a plain or async function that takes a Delivery.");
    }
    if (backoff !== undefined && (typeof backoff !== "function" || types.isAsyncFunction(backoff))) {
      throw new TypeError("backoff must be a plain function that returns a number of milliseconds.");
    }
    if (onError !== undefined && typeof onError !== "function") throw new TypeError("onError must be a function.");
    if (!Number.isInteger(concurrency) || concurrency < 1) {
      throw new TypeError("concurrency must be a positive integer.");
    }
    if (typeof prefetch !== "boolean") throw new TypeError("prefetch must be true or false.");
    checkMs("timeoutMs", timeoutMs, { infinite: true });
    checkMs("drainTimeoutMs", drainTimeoutMs, { zero: true, infinite: true });
    checkMs("leaseMs", leaseMs, { infinite: true });
    this.#plan = {
      config: client.config,
      queue,
      concurrency,
      prefetch,
      timeoutMs,
      drainTimeoutMs,
      leaseMs: leaseMs && Math.min(leaseMs, LONGEST_LEASE),
    };
    this.#transport = client.transport;
    this.#handler = wrapHandler(client.middlewareChain, queue, keepingResult(handler));
    this.#reporter = client.reporterFor(queue);
    this.#options = options;
  }

  /**
   * Works until `stop` is called or `signal` is aborted, and resolves after a graceful shutdown. It rejects only if it
   * cannot continue, for example because the queue is missing. Use `runWorkers` to handle the signals of the process.
   */
  async run(options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    if (this.#running) throw new Error("A worker runs only once. Raise its concurrency, or create another.");
    if (this.#stopping || options.signal?.aborted) return;
    const stop = () => this.stop();
    options.signal?.addEventListener("abort", stop);
    this.#running = this.#run();
    await this.#running;
    options.signal?.removeEventListener("abort", stop);
    if (this.#fatal) throw this.#fatal;
  }

  /**
   * Stops receiving, lets running handlers finish for `drainTimeoutMs`, and releases the remaining messages. It
   * resolves when that is done, so a handler may call it but must not await it.
   */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#post({ type: "stop" });
    await this.#running;
  }

  /** Reports whether the worker is running, even during an outage or a shutdown. It makes no request. */
  alive(): boolean {
    return this.#port !== undefined;
  }

  /** Reports whether it is alive, is not shutting down, and reaches a node that is ready. Each node gets a second. */
  async ready(): Promise<boolean> {
    return this.alive() && !this.#stopping && this.#transport.reachesReadyNode();
  }

  /** @internal Releases the messages of running handlers at once. */
  abort(): void {
    this.#post({ type: "abort" });
  }

  async #run(): Promise<void> {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#slots = new Slots(this.#plan.concurrency, (offer, index) => this.#admission.admit(offer, index));
    const { promise: done, resolve } = Promise.withResolvers<void>();
    port1.on("message", (message: FromEngine) => (message.type === "done" ? resolve() : this.#onMessage(message)));
    await runEngine(this.#plan, port2, done, (error) => this.#report(error)).catch((error) => this.#fail(error));
    for (const { delivery } of this.#calls.values()) void delivery.leaseState.lose();
    this.#admission.close();
    port1.close();
    this.#port = undefined;
  }

  #post(message: ToEngine): void {
    this.#port?.postMessage(message);
  }

  #onMessage(message: FromEngine): void {
    switch (message.type) {
      case "offer":
        this.#accept({ ...message, items: decodeDeliveries(Buffer.from(message.batch)) });
        break;
      case "settled":
        this.#admission.endTurn(message.job);
        this.#slots?.free(message.job);
        break;
      case "renewed":
        this.#admission.noteRenewed(message.job, message.counts);
        break;
      case "overrun":
        log("warn", this.#plan.queue, message.text);
        break;
      case "cancel":
        this.#cancel(message.job, message.why);
        break;
      case "ping":
        this.#post({ type: "pong" });
        break;
      case "warning":
        this.#report(new Error(message.text, message.cause && { cause: unpack(message.cause) }));
        break;
      case "fatal":
        this.#fail(unpack(message.error));
    }
  }

  #accept(offer: Offer): void {
    if (offer.aloneMs > 0) {
      const text = `Other jobs wait up to ${offer.aloneMs / 1000} s while message ${offer.items[0].id} has its last attempt.`;
      log("info", this.#plan.queue, text);
    }
    this.#slots?.add(offer);
  }

  async #start({ firstJob, items, board, maxResultBytes }: Offer, index: number): Promise<void> {
    const job = firstJob + index;
    const time = now();
    const expired = timeOrigin + time >= board.leaseEnds[index];
    const wanted = !this.#stopping && !expired && time >= this.#pausedUntil;
    const started = wanted && claim(board.stages, index, Stage.started);
    if (!started) {
      Atomics.store(board.atGate, index, 0); // The engine takes back what neither starts nor waits there.
      return this.#slots?.free(job);
    }
    gate.enter();
    const delivery = new Delivery<P[Q]>(items[index], this.#reporter);
    delivery.leaseState.maxResultBytes = maxResultBytes;
    this.#calls.set(job, { delivery });
    const result = await handle(this.#handler, delivery);
    if (result.op === "ack") {
      board.succeededAt[index] = timeOrigin + now();
      const isPinned = result.output && pinResult(board, index, result.output);
      if (isPinned) result.output = undefined;
      if (!result.output) Atomics.store(board.stages, index, Stage.succeeded);
      this.#slots?.free(job);
    }
    this.#finish(job, result);
  }

  /** A handler that has only lost its lease keeps its slot, so that an outage does not pile up handlers. */
  #cancel(job: number, why: CancelReason): void {
    const call = this.#calls.get(job);
    if (!call) return;
    const state = call.delivery.leaseState;
    if (why === "lost") {
      void state.lose();
      return;
    }
    call.timedOut = why === "timeout";
    call.abandon ??= setTimeout(() => {
      const error = new Error("The handler ignored its signal and is still running.");
      this.#finish(job, { op: state.settled ? "none" : "nack", reason: error.message, failed: true, error });
      state.onAbandon?.(new DOMException(error.message, "TimeoutError"));
    }, CANCEL_GRACE).unref();
    state.cancel(why);
  }

  #finish(job: number, { op, reason, delayMs, output, failed, error }: Result): void {
    const call = this.#calls.get(job);
    if (!call) return; // The handler was abandoned.
    this.#calls.delete(job);
    clearTimeout(call.abandon);
    gate.leave();
    if (op === "ack") {
      if (output) {
        const copy = new Uint8Array(output); // A small Buffer would take its whole pool to the other thread.
        this.#post({ type: "verdict", job, verdict: { op, output: copy } }); // The next handler may block the event loop.
      } else if (this.#succeeded.push(job) === 1) {
        setImmediate(() => this.#post({ type: "succeeded", jobs: this.#succeeded.splice(0) }));
      }
      return;
    }
    if (op === "postpone" && delayMs) this.#pause(delayMs, reason);
    if (op === "nack" && call.timedOut) {
      reason = `The handler timed out after ${this.#plan.timeoutMs} ms: ${reason}`;
      error = Object.assign(new Error(reason, { cause: error }), { name: "TimeoutError" });
    }
    if (op === "nack" && call.delivery.leaseState.foundNoRoom) {
      this.#post({
        type: "verdict",
        job,
        verdict: { op: "postpone", reason, delayMs: FULL_DELAY, holdMs: FULL_PAUSE },
      });
    } else {
      if (op === "nack") delayMs = this.#backoff(call.delivery, error);
      this.#post({ type: "verdict", job, verdict: { op, reason, delayMs } });
    }
    if (failed) this.#report(error, call.delivery); // This comes last, so that a slow log cannot hold the message.
  }

  /** Starts no job for this long, and has the engine receive none. */
  #pause(ms: number, reason: string | undefined): void {
    const begins = now() >= this.#pausedUntil;
    this.#pausedUntil = Math.max(this.#pausedUntil, now() + ms);
    this.#post({ type: "pause", ms });
    if (begins) log("info", this.#plan.queue, `The worker pauses for ${ms / 1000} s: ${reason}`);
  }

  #backoff(delivery: Delivery<P[Q]>, error: unknown): number | undefined {
    try {
      const delay = this.#options.backoff?.(delivery, error);
      if (delay === undefined) return undefined;
      if (typeof delay === "number" && !Number.isNaN(delay)) return clamp(delay, 0, LONGEST_DELAY);
      throw new TypeError("It must return a number of milliseconds.");
    } catch (cause) {
      this.#report(
        new Error(`The backoff function failed, so the default applies: ${describe(cause)}`, { cause }),
        delivery,
      );
      return undefined;
    }
  }

  /** Reports the error now, because `run` rejects only after the running handlers have finished. */
  #fail(cause: unknown): void {
    this.#stopping = true;
    this.#fatal ??= cause;
    this.#report(new Error(`The worker cannot continue and stops: ${describe(cause)}`, { cause }));
    this.onFatal?.();
  }

  #report(error: unknown, delivery?: Delivery<P[Q]>): void {
    const { queue } = this.#plan;
    const print = () => {
      if (delivery) console.error("spoolraft: queue %s: message %s:", queue, delivery.id, error);
      else console.error("spoolraft: queue %s: %s", queue, describe(error));
    };
    // Neither a callback nor a console that throws may end the process.
    Promise.resolve()
      .then(() => (this.#options.onError ?? print)(error, delivery))
      .catch(print)
      .catch(() => {});
  }
}
