import { randomUUID } from "node:crypto";
import { Admin, type AnyPayloads, type CallOptions, type Name } from "./admin.js";
import { Batch } from "./batch.js";
import { checkMs, checkOptions } from "./check.js";
import { Delivery, type Reporter } from "./delivery.js";
import { BatchError, leaseIsGone, OutcomeUnknownError, requestError, SpoolraftError } from "./errors.js";
import {
  type Encoded,
  encode,
  encodePayload,
  fitsHeaders,
  type Message,
  type MessageOptions,
  type Sent,
  sentAs,
  sizeOf,
} from "./message.js";
import { sendThrough } from "./middleware.js";
import { Receive } from "./receive.js";
import type { Destination, Settle } from "./requests.js";
import { ERROR_PAUSE, Failure, isTemporary } from "./retry.js";
import { itemOf, type MessageRef, Status, UnfinishedError, UnsuccessfulError } from "./status.js";
import { clamp, now, sleepUntil } from "./time.js";
import { Waiter } from "./waiter.js";
import { log } from "./worker/log.js";
import { Writer } from "./writer.js";
import { AckAndSend, Send, Settling } from "./writes.js";

const ABANDON_FOR = 1000; // It limits the cleanup after a receive that was aborted or failed.
const REPORT_FOR = 3000; // A handler waits this long for its report, so that an outage does not hold up its job.
const SETTLE_OPTIONS = {
  ack: ["result"],
  discard: [],
  nack: ["delayMs", "reason"],
  release: ["delayMs"],
  fail: ["reason"],
} as const;

export interface SendOptions extends MessageOptions, CallOptions {}

export interface ReceiveOptions extends CallOptions {
  /** How long to wait for a message or for the queue's rate limit. The default is 20 seconds, and the maximum 60. */
  waitMs?: number;
  /** Replaces the queue's lease timeout. */
  leaseMs?: number;
  /** How many consecutive messages of one group a batch may have. The default is 1. */
  perGroup?: number;
}

export interface Settlement {
  delivery: Delivery;
  op: "ack" | "nack" | "release" | "fail" | "discard";
  /** It applies to a nack or a release. */
  delayMs?: number;
  /** It applies to a nack or a fail. */
  reason?: string;
  /** It applies to an ack, and is encoded like a payload. */
  result?: unknown;
}

/**
 * Makes requests to one spool of a cluster, and fails over between its nodes. Share one client in a process.
 *
 * `P` maps the names of queues and topics to their payload types, as in `new Client<{ orders: Order }>()`.
 */
export class Client<P extends object = AnyPayloads> extends Admin<P> {
  readonly #writer = new Writer(this.transport);
  readonly #waiter = new Waiter(this.transport, this.requests);

  /** Stores a message once, with retries. Strings and bytes are stored as they are, and any other payload as JSON. */
  async send<Q extends Name<P>>(queue: Q, payload: P[Q], options?: SendOptions): Promise<Sent> {
    return this.#send({ kind: "queue", name: queue }, payload, options);
  }

  /** Atomically stores a copy in every subscribed queue whose filter matches. */
  async publish<T extends Name<P>>(topic: T, payload: P[T], options?: SendOptions): Promise<Sent> {
    return this.#send({ kind: "topic", name: topic }, payload, options);
  }

  async #send(to: Destination, payload: unknown, { signal, ...options }: SendOptions = {}): Promise<Sent> {
    const [sent] = await this.#wrap(to, [Object.assign(options, { payload })], async ([message]) => {
      checkOptions({ signal }, "signal");
      if (fitsHeaders(message)) return [await this.#writer.make(new Send(this.requests, to, message, signal))];
      return (await this.#sendBatch(to, [message], { signal })).map(orThrow<Sent>);
    });
    return sent;
  }

  #sendAll(to: Destination, messages: Iterable<Message>, options?: CallOptions): Promise<Sent[]> {
    return this.#wrap(to, [...messages], async (encoded) => allOrThrow(await this.#sendBatch(to, encoded, options)));
  }

  /** Calls `send` inside the middleware. */
  #wrap(to: Destination, messages: Message[], send: (encoded: Encoded[]) => Promise<Sent[]>): Promise<Sent[]> {
    const operation = to.kind === "queue" ? "send" : "publish";
    return sendThrough(this.middlewareChain, { operation, destination: to.name, messages }, (final) =>
      send(final.map(encode)),
    );
  }

  /** Stores any number of messages, each as `send` would. If any fails, it throws a BatchError. */
  async sendBatch<Q extends Name<P>>(
    queue: Q,
    messages: Iterable<Message<P[Q]>>,
    options?: CallOptions,
  ): Promise<Sent[]> {
    return this.#sendAll({ kind: "queue", name: queue }, messages, options);
  }

  /** Publishes any number of messages, each as `publish` would. If any fails, it throws a BatchError. */
  async publishBatch<T extends Name<P>>(
    topic: T,
    messages: Iterable<Message<P[T]>>,
    options?: CallOptions,
  ): Promise<Sent[]> {
    return this.#sendAll({ kind: "topic", name: topic }, messages, options);
  }

  async #sendBatch(
    to: Destination,
    messages: Encoded[],
    options: CallOptions = {},
  ): Promise<(Sent | SpoolraftError)[]> {
    checkOptions(options, "signal");
    const batch = new Batch<Encoded>(this.transport, (part) => this.requests.sendBatch(to, part), options, {
      stores: true,
    });
    const results = await batch.run(messages, (message) => ({
      size: sizeOf(message),
      idempotent: message.keyed,
      group: message.fields.group && JSON.stringify([message.fields.tenant, message.fields.group]),
    }));
    return results.map((result, i) => (result instanceof SpoolraftError ? result : sentAs(messages[i], result)));
  }

  /** Sends a message to a queue that keeps results, and waits for it. With a `dedupKey`, a repeat gets the first result. */
  async sendAndWait<R = unknown, Q extends Name<P> = Name<P>>(
    queue: Q,
    payload: P[Q],
    options?: SendOptions,
  ): Promise<Status<R>> {
    const sent = await this.send(queue, payload, options);
    try {
      return await this.wait(sent, { signal: options?.signal });
    } catch (cause) {
      if (!(cause instanceof SpoolraftError) || cause instanceof UnfinishedError) throw cause;
      const message = `The message ${sent.id} is stored, but the wait for it failed. ${cause.message}`;
      throw new OutcomeUnknownError(message, {
        status: cause.status,
        kind: cause.kind,
        details: { id: sent.id },
        cause,
      });
    }
  }

  /**
   * Waits until a message has ended, and throws an UnsuccessfulError unless it has succeeded. It outlasts any outage, so
   * limit it with `signal`, which makes it throw an UnfinishedError.
   */
  async wait<R = unknown>(ref: MessageRef, options: CallOptions = {}): Promise<Status<R>> {
    checkOptions(options, "signal");
    const status = await this.#waiter.one(ref, options.signal);
    if (status.state !== "succeeded") throw new UnsuccessfulError(status);
    return status as Status<R>;
  }

  /** Waits until any number of messages have ended in any way, and returns their statuses in order. */
  async waitAll<R = unknown>(refs: Iterable<MessageRef>, options: CallOptions = {}): Promise<Status<R>[]> {
    checkOptions(options, "signal");
    if (typeof refs === "string") throw new TypeError("Pass a list of messages, or call wait.");
    return (await this.#waiter.all([...refs], options.signal)) as Status<R>[];
  }

  /** Returns the status of a message with its progress or its result, without waiting. */
  async status<R = unknown>(ref: MessageRef, options?: CallOptions): Promise<Status<R>> {
    const [item] = await this.call(this.requests.wait([itemOf(ref)], "all", 0), options);
    if (item instanceof Failure) throw item.error;
    return new Status(item);
  }

  /** Leases the next message, or returns undefined if none comes in time. The lease is not renewed after the call. */
  async receive<Q extends Name<P>>(queue: Q, options?: ReceiveOptions): Promise<Delivery<P[Q]> | undefined> {
    return (await this.receiveBatch(queue, 1, options))[0];
  }

  /** Leases up to `count` messages, at most 1,000. If a response is lost, the retry returns the same leases. */
  async receiveBatch<Q extends Name<P>>(
    queue: Q,
    count: number,
    options: ReceiveOptions = {},
  ): Promise<Delivery<P[Q]>[]> {
    checkOptions(options, "waitMs", "leaseMs", "perGroup", "signal");
    const { waitMs = 20_000, leaseMs, perGroup, signal } = options;
    checkMs("waitMs", waitMs, { zero: true });
    checkMs("leaseMs", leaseMs);
    const waitEnd = now() + waitMs;
    const reporter = this.reporterFor(queue);
    for (;;) {
      const poll = { queue, key: randomUUID(), count, waitMs: clamp(waitEnd - now(), 0, waitMs), leaseMs, perGroup };
      const receive = new Receive(this.transport, this.requests, poll);
      const result = await receive.call(this.transport.pace({ signal })).catch(requestError);
      if (!(result instanceof SpoolraftError)) return result.items.map((item) => new Delivery(item, reporter));
      if (result.kind === "rate_limited") {
        const resume = Math.min(now() + (result.retryAfterMs || ERROR_PAUSE), waitEnd);
        await sleepUntil(() => (signal?.aborted ? 0 : resume));
        if (now() >= waitEnd) return [];
      } else if (result.kind !== "receive_key_spent") {
        await receive.abandon(ABANDON_FOR); // If that fails, the leases expire.
        throw result;
      }
    }
  }

  /** Removes a processed message, and atomically stores its result if it has one. */
  async ack(delivery: Delivery, options?: CallOptions & { result?: unknown }): Promise<void> {
    return this.#settle({ ...options, delivery, op: "ack" });
  }

  /** Retries a message, or fails it if it has no retries left. `delayMs` overrides the queue's backoff. */
  async nack(delivery: Delivery, options?: CallOptions & { reason?: string; delayMs?: number }): Promise<void> {
    return this.#settle({ ...options, delivery, op: "nack" });
  }

  /** Returns a message to its queue without counting a retry. */
  async release(delivery: Delivery, options?: CallOptions & { delayMs?: number }): Promise<void> {
    return this.#settle({ ...options, delivery, op: "release" });
  }

  /**
   * Works like `release`, but stores the reason and does not restart the message's retention. When that ends, the
   * message moves to the dead-letter queue, if there is one.
   */
  async postpone(delivery: Delivery, options?: CallOptions & { reason?: string; delayMs?: number }): Promise<void> {
    const { signal, ...rest } = options ?? {};
    const sameOptions = checked({ ...rest, delivery, op: "nack" });
    const result = this.#writer.make(new Settling(this.requests, { ...sameOptions, op: "postpone" }, signal));
    delivery.leaseState.track(result);
    return result;
  }

  /** Fails a message without further retries. */
  async fail(delivery: Delivery, options?: CallOptions & { reason?: string }): Promise<void> {
    return this.#settle({ ...options, delivery, op: "fail" });
  }

  /** Removes a message that was not processed. */
  async discard(delivery: Delivery, options?: CallOptions): Promise<void> {
    return this.#settle({ ...options, delivery, op: "discard" });
  }

  #settle({ signal, ...settlement }: Settlement & CallOptions): Promise<void> {
    const result = this.#writer.make(new Settling(this.requests, checked(settlement), signal));
    settlement.delivery.leaseState.track(result);
    return result;
  }

  /** Settles any number of deliveries. If any fails, it throws a BatchError. */
  async settleBatch(settlements: Iterable<Settlement>, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    const listed = [...settlements];
    const batch = new Batch(this.transport, this.requests.settleBatch, options);
    const results = batch.run(listed.map(checked), ({ output }) => ({ size: output?.length ?? 0, idempotent: true }));
    for (const [i, { delivery }] of listed.entries()) delivery.leaseState.track(results.then((all) => orThrow(all[i])));
    allOrThrow((await results).map((result) => (result instanceof SpoolraftError ? result : undefined)));
  }

  /** Atomically acks a delivery and stores a message. It is safe to retry even without a deduplication key. */
  async ackAndSend<Q extends Name<P>>(
    delivery: Delivery,
    queue: Q,
    payload: P[Q],
    options?: SendOptions,
  ): Promise<Sent> {
    return this.#ackAndSend(delivery, { kind: "queue", name: queue }, payload, options);
  }

  /** Atomically acks a delivery and publishes a message. It is safe to retry even without a deduplication key. */
  async ackAndPublish<T extends Name<P>>(
    delivery: Delivery,
    topic: T,
    payload: P[T],
    options?: SendOptions,
  ): Promise<Sent> {
    return this.#ackAndSend(delivery, { kind: "topic", name: topic }, payload, options);
  }

  #ackAndSend(
    delivery: Delivery,
    to: Destination,
    payload: unknown,
    { signal, ...options }: SendOptions = {},
  ): Promise<Sent> {
    const lease = leaseOf(delivery);
    const results = this.#wrap(to, [{ ...options, payload }], async ([message]) => [
      await this.#writer.make(new AckAndSend(this.requests, lease, to, message, signal)),
    ]);
    delivery.leaseState.track(results); // The worker's ack must also wait for middleware that has yet to send.
    return results.then(([sent]) => sent);
  }

  /** Restarts a lease, for `leaseMs` or the queue's lease timeout. A Worker does this by itself. */
  async renew(delivery: Delivery, options: CallOptions & { leaseMs?: number } = {}): Promise<void> {
    checkOptions(options, "leaseMs", "signal");
    const { leaseMs, signal } = options;
    checkMs("leaseMs", leaseMs);
    await this.call(this.requests.renew(leaseOf(delivery), leaseMs), { signal }).catch((error) => {
      delivery.leaseState.note(error);
      throw error;
    });
  }

  /** Stores the progress of a delivery in place of the last report. In a handler, use `delivery.report`. */
  async report(delivery: Delivery, progress: unknown, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    const report: Settle = { lease: leaseOf(delivery), op: "progress", output: encodePayload(progress) };
    await this.#writer.make(new Settling(this.requests, report, options.signal)).catch(async (error) => {
      if (leaseIsGone(error)) await delivery.leaseState.lose();
      throw error;
    });
  }

  /** @internal Returns the `report` of a queue's deliveries. */
  reporterFor(queue: string): Reporter {
    return async (delivery, progress) => {
      const error = await this.report(delivery, progress, { signal: AbortSignal.timeout(REPORT_FOR) }).catch(
        requestError,
      );
      if (!error) return;
      if (leaseIsGone(error)) delivery.signal.throwIfAborted();
      if (!isTemporary(error)) throw error;
      log(
        "warn",
        queue,
        `The progress of message ${delivery.id} may not be stored, and its job goes on: ${error.message}`,
      );
    };
  }
}

function leaseOf(delivery: Delivery): string {
  if (!delivery?.leaseState)
    throw new TypeError("Pass the Delivery that was received, and not a copy or a part of it.");
  return delivery.lease;
}

function checked(settlement: Settlement): Settle {
  const { delivery, op, delayMs, reason, result } = settlement;
  if (!Object.hasOwn(SETTLE_OPTIONS, op)) {
    throw new TypeError(`op must be ack, nack, release, fail or discard, but is ${op}.`);
  }
  checkOptions(settlement, "delivery", "op", ...SETTLE_OPTIONS[op]);
  checkMs("delayMs", delayMs, { zero: true });
  if (reason !== undefined && typeof reason !== "string") throw new TypeError("reason must be a string.");
  const output = result === undefined ? undefined : encodePayload(result);
  return { lease: leaseOf(delivery), op, delayMs, reason, output };
}

function orThrow<T>(result: T | SpoolraftError): T {
  if (result instanceof SpoolraftError) throw result;
  return result;
}

function allOrThrow<T>(results: (T | SpoolraftError)[]): T[] {
  if (results.some((result) => result instanceof SpoolraftError)) throw new BatchError(results);
  return results as T[];
}
