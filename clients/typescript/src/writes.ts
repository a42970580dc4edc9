// The calls that can share a request with others of their kind.

import type { Outcomes, Success } from "./batch.js";
import { type Encoded, fitsHeaders, type Sent, sentAs, sizeOf } from "./message.js";
import type { Destination, Requests, Settle } from "./requests.js";
import type { Request } from "./transport.js";

const MAX_MESSAGE_BYTES = 64 << 10;
const SAMPLED = 1;

/** One caller's change, whose result is a T. */
export interface Write<T = unknown> {
  /** Only writes of one lane share a request. Without one, it goes alone. */
  readonly lane: string | undefined;
  readonly size: number;
  readonly idempotent: boolean;
  /** It is a send or a publish, whose call is named. */
  readonly stores: boolean;
  readonly signal: AbortSignal | undefined;
  /** Returns the request on its own route. */
  request(): Request<T>;
  /** Returns the request for writes of its lane. */
  batch(writes: this[]): Request<Outcomes>;
  result(success: Success): T;
}

/** A request belongs to one trace, and the nodes add spans to a sampled one. */
function mayShare(message: Encoded): boolean {
  const flags = Number.parseInt(message.fields.traceparent?.slice(-2) ?? "", 16);
  return (flags & SAMPLED) === 0 && sizeOf(message) <= MAX_MESSAGE_BYTES && fitsHeaders(message);
}

/** A send or a publish. Only a request whose messages all have keys may leave a silent node early. */
export class Send implements Write<Sent> {
  readonly lane: string | undefined;
  readonly size: number;
  readonly idempotent: boolean;
  readonly stores = true;

  constructor(
    private readonly requests: Requests,
    private readonly to: Destination,
    private readonly message: Encoded,
    readonly signal: AbortSignal | undefined,
  ) {
    this.lane = mayShare(message) ? `${requests[to.kind](to.name)} ${message.keyed}` : undefined;
    this.size = sizeOf(message);
    this.idempotent = message.keyed;
  }

  request(): Request<Sent> {
    return this.requests.send(this.to, this.message);
  }

  batch(writes: this[]): Request<Outcomes> {
    const messages = writes.map((write) => write.message);
    return this.requests.sendBatch(this.to, messages);
  }

  result(success: Success): Sent {
    return sentAs(this.message, success);
  }
}

export class AckAndSend implements Write<Sent> {
  readonly lane: string | undefined;
  readonly size: number;
  readonly idempotent = true;
  readonly stores = false;

  constructor(
    private readonly requests: Requests,
    private readonly lease: string,
    private readonly to: Destination,
    private readonly message: Encoded,
    readonly signal: AbortSignal | undefined,
  ) {
    this.lane = mayShare(message) ? `${requests[to.kind](to.name)} with leases` : undefined;
    this.size = sizeOf(message);
  }

  request(): Request<Sent> {
    return this.requests.ackAndSend(this.lease, this.to, this.message);
  }

  batch(writes: this[]): Request<Outcomes> {
    const leases = writes.map((write) => write.lease);
    const messages = writes.map((write) => write.message);
    return this.requests.ackAndSendBatch(leases, this.to, messages);
  }

  result(success: Success): Sent {
    return sentAs(this.message, success);
  }
}

export class Settling implements Write<undefined> {
  readonly lane: string | undefined;
  readonly size: number;
  readonly idempotent = true;
  readonly stores = false;

  constructor(
    private readonly requests: Requests,
    private readonly settle: Settle,
    readonly signal: AbortSignal | undefined,
  ) {
    this.size = settle.output?.length ?? 0;
    if (this.size <= MAX_MESSAGE_BYTES) this.lane = settle.op === "progress" ? "progress" : "settle";
  }

  request(): Request<undefined> {
    return this.requests.settle(this.settle);
  }

  batch(writes: this[]): Request<Outcomes> {
    return this.requests.settleBatch(writes.map((write) => write.settle));
  }

  result(): undefined {}
}
