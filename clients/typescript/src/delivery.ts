// Received messages, and what this thread knows about their leases.

import { hasKind, leaseIsGone, PermanentError } from "./errors.js";
import type { MessageState, MovedFrom } from "./resources.js";

/** An item of a batch receive. */
export interface Received {
  id: string;
  lease: string;
  leaseExpires?: boolean;
  retries: number;
  body: Buffer;
  createdAtMs?: number;
  attributes?: Record<string, string>;
  group?: string;
  tenant?: string;
  topic?: string;
  publishId?: string;
  reason?: string;
  movedFrom?: MovedFrom;
  traceparent?: string;
  stableId?: string;
  firstId?: string;
  firstCreatedAtMs?: number;
  priority?: number;
}

/** Strings and bytes are not encoded as JSON, so their type says nothing about the parsed value. */
export type Parsed<T> = T extends string | ArrayBufferView | ArrayBuffer ? unknown : T;

export type CancelReason = "shutdown" | "timeout" | "lost";

const ABORT_ERRORS = {
  shutdown: ["The worker is shutting down.", "AbortError"],
  timeout: ["The handler timed out.", "TimeoutError"],
  lost: ["The lease was lost.", "AbortError"],
} as const;

/** Stores the progress of a delivery for its handler. */
export type Reporter = (delivery: Delivery, progress: unknown) => Promise<void>;

/** A received message, which is leased until it is settled or the lease expires. */
export class Delivery<T = unknown> {
  readonly id: string;
  /** It is 0 for the first attempt. */
  readonly retries: number;
  readonly priority: number;
  readonly attributes: Readonly<Record<string, string>>;
  readonly group?: string;
  readonly tenant?: string;
  readonly topic?: string;
  readonly publishId?: string;
  /** Why the previous attempt failed. */
  readonly reason?: string;
  /** Where a dead-lettered message failed. */
  readonly movedFrom?: MovedFrom;
  readonly traceparent?: string;
  /** The id from the first send of a message that has moved. */
  readonly firstId?: string;
  readonly #item: Received;
  readonly #state = new LeaseState();
  readonly #reporter: Reporter | undefined;
  #data: unknown;

  /** @internal */
  constructor(item: Received, reporter?: Reporter) {
    item.body = Buffer.from(item.body); // A delivery that is kept must not keep its whole response in memory.
    this.#item = item;
    this.#reporter = reporter;
    this.id = item.id;
    this.retries = item.retries;
    this.priority = item.priority ?? 0;
    this.attributes = item.attributes ?? {};
    this.group = item.group;
    this.tenant = item.tenant;
    this.topic = item.topic;
    this.publishId = item.publishId;
    this.reason = item.reason;
    this.movedFrom = item.movedFrom;
    this.traceparent = item.traceparent;
    this.firstId = item.firstId;
  }

  /**
   * The UUID that the message keeps through retries, dead-lettering, redrives, moves and restores. Reading it throws if
   * the server sent none, because an empty id would make all messages look alike.
   */
  get stableId(): string {
    const { stableId } = this.#item;
    if (!stableId) throw new Error("The message came without a stable id.");
    return stableId;
  }

  /** The payload, parsed as JSON but not validated. Reading it throws a PermanentError if the payload is not JSON. */
  get data(): Parsed<T> {
    try {
      this.#data ??= JSON.parse(this.text);
    } catch {
      // The parser's error quotes the payload, which must not reach logs.
      throw new PermanentError("The payload is not JSON. Read it as text or bytes, or correct its sender.");
    }
    return this.#data as Parsed<T>;
  }

  /** The payload, decoded as UTF-8. */
  get text(): string {
    return this.bytes.toString();
  }

  get bytes(): Buffer {
    return this.#item.body;
  }

  get createdAt(): Date | undefined {
    return this.#item.createdAtMs ? new Date(this.#item.createdAtMs) : undefined;
  }

  /** The time of the first send of a message that has moved. */
  get firstCreatedAt(): Date | undefined {
    return this.#item.firstCreatedAtMs ? new Date(this.#item.firstCreatedAtMs) : undefined;
  }

  /** The token that settles or renews this delivery. */
  get lease(): string {
    return this.#item.lease;
  }

  /** A worker aborts it at the handler's timeout, at the drain deadline, and when the lease is lost. */
  get signal(): AbortSignal {
    return this.#state.controller.signal;
  }

  /**
   * Why `signal` was aborted, if it was. "lost" means that the lease ended, through `Client.cancel` or a long outage.
   * `Client.find` tells whether the message was discarded.
   */
  get cancelReason(): CancelReason | undefined {
    return this.#state.cancelReason;
  }

  /**
   * Stores the job's progress, which is encoded like a payload. If the message was cancelled or its lease is lost, it
   * aborts `signal` and throws its reason. In an outage, it gives up after three seconds with a warning.
   */
  get report(): (progress: unknown) => Promise<void> {
    const reporter = this.#reporter;
    // It is a bound function, because handlers destructure their delivery.
    return (progress) => {
      if (!reporter) throw new TypeError("Only a message that was received has progress.");
      const reported = reporter(this, progress);
      reported.catch(() => {}); // The ack may overtake a report that is not awaited, which must not end the process.
      return reported;
    };
  }

  /** @internal */
  get leaseState(): LeaseState {
    return this.#state;
  }
}

/** A stored message that was read without being leased, so it cannot be settled. */
export class Inspected<T = unknown> extends Delivery<T> {
  readonly state: MessageState;
  /** When a delayed message is due. */
  readonly visibleAt?: Date;
  /** The attributes exceed 2 KiB, so only a receive returns them. */
  readonly attributesOmitted: boolean;

  /** @internal */
  constructor(item: Received & { state: MessageState; visibleAt?: string; attributesOmitted: boolean }) {
    super(item);
    this.state = item.state;
    this.visibleAt = item.visibleAt ? new Date(item.visibleAt) : undefined;
    this.attributesOmitted = item.attributesOmitted;
  }
}

export class LeaseState {
  settled = false;
  cancelReason: CancelReason | undefined;
  /** The error which says that an ack-and-send found its message stored already. */
  duplicate: unknown;
  /** Whether an ack-and-send was refused because the spool or a node is full. */
  foundNoRoom = false;
  /** A worker sets it if the queue keeps results. */
  maxResultBytes: number | undefined;
  /** What the handler has returned, if the queue keeps it. */
  result: Uint8Array | undefined;
  /** Tells middleware that the worker has stopped waiting for the handler. */
  onAbandon: ((error: Error) => void) | undefined;
  /** It resolves when the application's own settlements have ended. */
  settling: Promise<unknown> | undefined;
  #controller: AbortController | undefined;

  /** It is created on demand, because it costs more than all the rest of a delivery. */
  get controller(): AbortController {
    this.#controller ??= new AbortController();
    return this.#controller;
  }

  /** Cancels the handler, unless its own settlement is what ended the lease. */
  async lose(): Promise<void> {
    await this.settling;
    if (!this.settled) this.cancel("lost");
  }

  /** Tells the handler to stop. The first reason stays. */
  cancel(reason: CancelReason): void {
    const [message, name] = ABORT_ERRORS[reason];
    this.cancelReason ??= reason;
    this.controller.abort(new DOMException(message, name));
  }

  /** Records the failure of a request that carried the lease. */
  note(error: unknown): void {
    if (leaseIsGone(error)) void this.lose();
    else if (hasKind(error, "dedup_claimed")) this.duplicate = error;
    else if (hasKind(error, "spool_full") || hasKind(error, "node_full")) this.foundNoRoom = true;
  }

  /** Follows a settlement that the application makes by itself. */
  track(settlement: Promise<unknown>): void {
    const ended = settlement.then(
      () => {
        this.settled = true;
      },
      (error) => this.note(error),
    );
    this.settling = Promise.all([this.settling, ended]);
  }
}
