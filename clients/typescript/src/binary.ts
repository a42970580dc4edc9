// The binary batch format, which carries payloads as they are. httpapi/internal/batch/FORMAT.md specifies it.

import assert from "node:assert";
import type { Success } from "./batch.js";
import type { Received } from "./delivery.js";
import type { Encoded } from "./message.js";
import type { Settle } from "./requests.js";
import type { ErrorBody } from "./retry.js";
import { wholeSeconds } from "./time.js";

const MEDIA_TYPE = "application/vnd.spoolraft.batch";
export const CONTENT_TYPE = `${MEDIA_TYPE};copies=1;results=1`;
export const ACCEPT = `${MEDIA_TYPE};traceparent=1;metadata=1;routing=1;stable=1;priority=1`;
const VERSION = 1;

const Kind = {
  outcomes: 3,
  settlements: 6,
  deliveries: 7,
  sends: 8,
  deliveriesWithPriorities: 9,
  ackAndSends: 11,
} as const;
const Operation = { ack: 1, nack: 2, release: 3, fail: 4, discard: 5, postpone: 7, progress: 8 } as const;

// These flags announce the optional parts of an item.
const Option = { deliverAt: 1, priority: 2 } as const;
const Send = { delay: 1, key: 2, keyHash: 4, trace: 8, attributes: 16, group: 32, tenant: 64 } as const;
const Outcome = { id: 1, error: 8, copies: 16, resultToken: 32 } as const;
const Settlement = { delay: 1, reason: 2, output: 8 } as const;
const Metadata = { trace: 1, attributes: 2, group: 4, reason: 8, origin: 16, tenant: 32, topic: 64, ids: 128 } as const;

// The head of an item is built as a string with one character for each byte, which is quicker than small buffers.

function number(value: number): string {
  return value < 0x80
    ? String.fromCharCode(value)
    : String.fromCharCode(0x80 + (value % 0x80)) + number(Math.floor(value / 0x80));
}

function text(value: string): string {
  const isAscii = Buffer.byteLength(value) === value.length;
  const bytes = isAscii ? value : Buffer.from(value).toString("latin1");
  return number(bytes.length) + bytes;
}

/** The optional parts of an item, which must be added in the order of their flags. */
class Parts {
  #flags = 0;
  #bytes = "";

  add(flag: number, bytes: string): void {
    this.#flags |= flag;
    this.#bytes += bytes;
  }

  get encoded(): string {
    return String.fromCharCode(this.#flags) + this.#bytes;
  }
}

/** Returns all of an item of the kind `sends` but its payload. */
function sendHead({ fields }: Encoded): string {
  const options = new Parts();
  if (fields.deliverAt) options.add(Option.deliverAt, number(Math.max(Date.parse(fields.deliverAt), 0)));
  if (fields.priority) options.add(Option.priority, number(fields.priority));
  const parts = new Parts();
  if (fields.delaySeconds) parts.add(Send.delay, number(fields.delaySeconds));
  if (fields.dedupString) parts.add(Send.key, text(fields.dedupString));
  if (fields.dedupHash) parts.add(Send.keyHash, Buffer.from(fields.dedupHash, "hex").toString("latin1"));
  if (fields.traceparent) parts.add(Send.trace, text(fields.traceparent));
  if (fields.attributes) {
    const pairs = Object.entries(fields.attributes);
    parts.add(Send.attributes, number(pairs.length) + pairs.flat().map(text).join(""));
  }
  if (fields.group) parts.add(Send.group, text(fields.group));
  if (fields.tenant) parts.add(Send.tenant, text(fields.tenant));
  return options.encoded + parts.encoded;
}

function encodeBatch(kind: number, heads: string[], messages: { body: Buffer }[]): Buffer {
  const start = String.fromCharCode(VERSION, kind) + number(heads.length);
  const prefixes = heads.map((head, i) => number(head.length + messages[i].body.length) + head);
  const size = prefixes.reduce((sum, prefix, i) => sum + prefix.length + messages[i].body.length, start.length);
  const batch = Buffer.allocUnsafe(size);
  let at = batch.write(start, "latin1");
  for (const [i, prefix] of prefixes.entries()) {
    at += batch.write(prefix, at, "latin1");
    at += messages[i].body.copy(batch, at);
  }
  return batch;
}

export function encodeSends(messages: Encoded[]): Buffer {
  return encodeBatch(Kind.sends, messages.map(sendHead), messages);
}

export function encodeAckAndSends(leases: string[], messages: Encoded[]): Buffer {
  const heads = messages.map((message, i) => text(leases[i]) + sendHead(message));
  return encodeBatch(Kind.ackAndSends, heads, messages);
}

/** Returns all of an item of the kind `settlements` but its lease. */
function settlementHead({ op, delayMs, reason, output }: Settle): string {
  const parts = new Parts();
  const delaySeconds = wholeSeconds(delayMs);
  if (delaySeconds !== undefined) parts.add(Settlement.delay, number(delaySeconds));
  if (reason) parts.add(Settlement.reason, text(reason));
  if (output) parts.add(Settlement.output, number(output.length) + Buffer.from(output).toString("latin1"));
  return String.fromCharCode(Operation[op]) + parts.encoded;
}

export function encodeSettlements(settles: Settle[]): Buffer {
  const leases = settles.map(({ lease }) => ({ body: Buffer.from(lease) }));
  return encodeBatch(Kind.settlements, settles.map(settlementHead), leases);
}

/** Reads a batch, and throws if it is malformed. */
class Reader {
  readonly kind: number;
  #at = 0;

  constructor(
    private readonly body: Buffer,
    ...kinds: number[]
  ) {
    assert.equal(this.byte(), VERSION);
    this.kind = this.byte();
    assert(kinds.includes(this.kind), "The batch is of another kind.");
  }

  /** Calls `read` at the start of each item, with its end. */
  items<T>(read: (end: number) => T): T[] {
    const items: T[] = [];
    for (let left = this.number(); left > 0; left--) {
      const size = this.number();
      const end = this.#at + size;
      items.push(read(end));
      assert(this.#at <= end, "An item is too short.");
      this.#at = end;
    }
    assert.equal(this.#at, this.body.length);
    return items;
  }

  byte(): number {
    return this.body.readUInt8(this.#at++);
  }

  number(): number {
    let value = 0;
    for (let weight = 1; ; weight *= 0x80) {
      const byte = this.byte();
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
  }

  text(size = this.number(), encoding: BufferEncoding = "utf8"): string {
    this.#at += size;
    return this.body.toString(encoding, this.#at - size, this.#at);
  }

  id(): string {
    return `${this.number()}-${this.number()}`;
  }

  rest(end: number): Buffer {
    return this.body.subarray(this.#at, end);
  }
}

export type SendOutcome = Success & { error?: ErrorBody & { retryAfterSeconds: number } };

export function decodeOutcomes(body: Buffer): SendOutcome[] {
  const reader = new Reader(body, Kind.outcomes);
  return reader.items((end) => {
    const outcome: SendOutcome = { status: reader.number() };
    const flags = reader.byte();
    if (flags & Outcome.id) outcome.id = reader.id();
    if (flags & Outcome.error) {
      const error = { retryAfterSeconds: reader.number(), kind: reader.text(), message: reader.text() };
      const details = reader.rest(end).toString();
      outcome.error = details ? { ...error, details: JSON.parse(details) } : error;
    }
    if (flags & Outcome.copies) outcome.copies = reader.number();
    if (flags & Outcome.resultToken) outcome.resultToken = reader.text();
    return outcome;
  });
}

/** The payloads are parts of the body. */
export function decodeDeliveries(body: Buffer): Received[] {
  const reader = new Reader(body, Kind.deliveries, Kind.deliveriesWithPriorities);
  return reader.items((end) => {
    const item: Received = {
      priority: reader.kind === Kind.deliveriesWithPriorities ? reader.number() : 0,
      id: reader.id(),
      retries: reader.number(),
      leaseExpires: reader.number() !== 0,
      lease: reader.text(),
      createdAtMs: reader.number(),
      body,
    };
    readMetadata(reader, item);
    item.body = reader.rest(end);
    return item;
  });
}

function readMetadata(reader: Reader, item: Received): void {
  const flags = reader.byte();
  if (flags & Metadata.trace) item.traceparent = reader.text();
  if (flags & Metadata.attributes) {
    const pairs = Array.from({ length: reader.number() }, () => [reader.text(), reader.text()]);
    item.attributes = Object.fromEntries(pairs);
  }
  if (flags & Metadata.group) item.group = reader.text();
  if (flags & Metadata.reason) item.reason = reader.text();
  if (flags & Metadata.origin) item.movedFrom = JSON.parse(reader.text());
  if (flags & Metadata.tenant) item.tenant = reader.text();
  if (flags & Metadata.topic) {
    item.topic = reader.text();
    item.publishId = reader.id();
  }
  if (flags & Metadata.ids) readIds(reader, item);
}

function readIds(reader: Reader, item: Received): void {
  const hex = reader.text(16, "hex");
  item.stableId = `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  const firstQueue = reader.number();
  if (firstQueue === 0) return;
  item.firstId = `${firstQueue}-${reader.number()}`;
  item.firstCreatedAtMs = reader.number();
}
