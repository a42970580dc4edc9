// Outgoing messages.

import { createHash } from "node:crypto";
import { inspect, types } from "node:util";
import type { Success } from "./batch.js";
import { checkMs, checkOptions, checkText, typeOf } from "./check.js";
import { isError } from "./errors.js";
import { wholeSeconds } from "./time.js";

const MAX_PRIORITY = 9;
const MAX_ATTRIBUTES_HEADER = 2048;
export const MESSAGE_FIELDS = [
  "payload",
  "dedupKey",
  "delayMs",
  "deliverAt",
  "priority",
  "attributes",
  "group",
  "tenant",
  "traceparent",
] as const;

export interface MessageOptions {
  /** A queue stores one message for each key within its window, even if the call is repeated. */
  dedupKey?: string;
  /** Hides the message for this long, rounded up to whole seconds. */
  delayMs?: number;
  /** Hides the message until this time, which may be up to ten years ahead. A time in the past means now. */
  deliverAt?: Date;
  /** An integer from 0 to 9. A higher priority is delivered first, and the default is 0. */
  priority?: number;
  attributes?: Readonly<Record<string, string>>;
  /** The messages of a group are delivered in order, one at a time. Each tenant has its own groups. */
  group?: string;
  /** The tenants of a queue take turns. */
  tenant?: string;
  /** The W3C trace context. */
  traceparent?: string;
}

export interface Message<T = unknown> extends MessageOptions {
  /** Strings and bytes are stored as they are, and any other value as JSON. */
  payload: T;
}

export interface Sent {
  /** The id of the message, or of the publish. */
  id: string;
  /** An earlier request or attempt had stored a message with this key already. */
  duplicate: boolean;
  /** How many queues a publish reached. It is absent for a repeat. */
  copies?: number;
  /** Lets the sender wait for this message, or cancel it, without the scope receive. */
  resultToken?: string;
}

/** A checked copy of a message, which the caller can no longer change between attempts. */
export interface Encoded {
  body: Buffer;
  keyed: boolean;
  attributesHeader?: string;
  fields: Omit<MessageOptions, "dedupKey" | "delayMs" | "deliverAt"> & {
    dedupString?: string;
    dedupHash?: string;
    delaySeconds?: number;
    deliverAt?: string;
  };
}

export function encode(message: Message): Encoded {
  checkOptions(message, ...MESSAGE_FIELDS);
  const { payload, dedupKey, delayMs, deliverAt, priority = 0, attributes, group, tenant, traceparent } = message;
  checkMs("delayMs", delayMs, { zero: true });
  if (deliverAt !== undefined && delayMs) throw new TypeError("Pass either delayMs or deliverAt, not both.");
  if (!Number.isInteger(priority) || priority < 0 || priority > MAX_PRIORITY) {
    throw new TypeError(`priority must be an integer from 0 to ${MAX_PRIORITY}, but is ${inspect(priority)}.`);
  }
  checkAscii("group", group);
  checkAscii("tenant", tenant);
  checkAscii("traceparent", traceparent);
  const copy = copyAttributes(attributes);
  const { dedupString, dedupHash } = encodeKey(dedupKey);
  // Spreading objects here would take longer than all the rest.
  const fields = {
    dedupString,
    dedupHash,
    delaySeconds: wholeSeconds(delayMs) || undefined,
    deliverAt: encodeTime("deliverAt", deliverAt),
    priority: priority || undefined,
    attributes: copy,
    group,
    tenant,
    traceparent,
  };
  return {
    body: encodePayload(payload),
    keyed: dedupKey !== undefined,
    attributesHeader:
      copy && JSON.stringify(copy).replace(/[^ -~]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`),
    fields,
  };
}

function checkAscii(name: string, value: string | undefined): void {
  if (value === undefined) return;
  checkText(name, value);
  if (/[^ -~]/.test(value)) throw new TypeError(`${name} must be ASCII, but is ${JSON.stringify(value)}.`);
}

/** Returns undefined if there are none. */
function copyAttributes(attributes: MessageOptions["attributes"]): MessageOptions["attributes"] {
  if (attributes === undefined) return undefined;
  if (typeOf(attributes) !== "Object" || Object.values(attributes).some((value) => typeof value !== "string")) {
    throw new TypeError("attributes must be a plain object whose values are strings.");
  }
  if (Object.entries(attributes).some(([name, value]) => !name.isWellFormed() || !value.isWellFormed())) {
    throw new TypeError("attributes must be valid Unicode, but have half of a surrogate pair.");
  }
  return Object.keys(attributes).length > 0 ? { ...attributes } : undefined;
}

/** Reports whether a single request can carry the message's attributes. */
export function fitsHeaders({ attributesHeader = "" }: Encoded): boolean {
  return attributesHeader.length <= MAX_ATTRIBUTES_HEADER;
}

/** Returns the bytes by which the size of a batch is limited. */
export function sizeOf({ body, attributesHeader = "" }: Encoded): number {
  return body.length + attributesHeader.length;
}

/** Returns the result of a message that a batch has stored. */
export function sentAs({ keyed }: Encoded, { id, status, copies, resultToken }: Success): Sent {
  const sent: Sent = { id: String(id), duplicate: keyed && status === 200 };
  if (copies !== undefined) sent.copies = copies;
  if (resultToken) sent.resultToken = resultToken;
  return sent;
}

export function encodeTime(name: string, time: Date | undefined): string | undefined {
  if (time === undefined) return undefined;
  if (!types.isDate(time) || Number.isNaN(time.getTime())) {
    throw new TypeError(`${name} must be a valid Date, but is ${inspect(time)}.`);
  }
  const text = time.toISOString();
  const yearHasFourDigits = /^\d{4}-/.test(text);
  if (!yearHasFourDigits) throw new TypeError(`${name} is ${text}. Check that the Date was made from milliseconds.`);
  return text;
}

/** Returns the key as text or, if the API does not accept that text, as the equivalent hash. */
export function encodeKey(dedupKey: string | undefined): { dedupString?: string; dedupHash?: string } {
  if (dedupKey === undefined) return {};
  checkText("dedupKey", dedupKey);
  const key = dedupKey.replace(/^ +|(?<! ) +$/g, ""); // A header loses these spaces too.
  if (/^[ -~]{1,256}$/.test(key)) return { dedupString: key };
  return { dedupHash: createHash("sha256").update(key).digest("hex").slice(0, 32) };
}

export function encodePayload(payload: unknown): Buffer {
  if (typeof payload === "string") return Buffer.from(payload);
  if (types.isAnyArrayBuffer(payload)) return Buffer.from(new Uint8Array(payload));
  if (ArrayBuffer.isView(payload)) {
    return Buffer.from(new Uint8Array(payload.buffer, payload.byteOffset, payload.byteLength));
  }
  const json = JSON.stringify(payload, preventLoss);
  if (json === undefined) {
    throw new TypeError(`The payload must be a string, bytes or a JSON value, but is ${typeof payload}.`);
  }
  return Buffer.from(json);
}

/** Describes an error that JSON.stringify would silently turn into `{}`, and rejects other values that it would lose. */
function preventLoss(key: string, value: unknown): unknown {
  if (isError(value) && hidesContent(value)) return { name: value.name, message: value.message };
  const type =
    typeof value === "object" && value !== null && hidesContent(value) && (value.constructor?.name || "object");
  if (!type && (typeof value !== "number" || Number.isFinite(value))) return value;
  throw new TypeError(
    `JSON cannot hold the ${type || value} in ${key ? `the field ${key}` : "the payload"}, so nothing was sent. Convert it first.`,
  );
}

/** Reports whether an object is of a class that keeps its content where JSON.stringify does not look. */
function hidesContent(value: object): boolean {
  if (Array.isArray(value) || types.isTypedArray(value) || types.isBoxedPrimitive(value)) return false;
  const type = typeOf(value);
  if (["Promise", "Map", "Set", "ArrayBuffer", "Blob", "File"].includes(type)) return true;
  const prototype = Object.getPrototypeOf(value);
  const plain = prototype === null || Object.getPrototypeOf(prototype) === null;
  if (plain || Object.keys(value).length > 0) return false;
  // An instance of the application's own class may simply have no field set.
  return type !== "Object" || Object.values(Object.getOwnPropertyDescriptors(prototype)).some((field) => field.get);
}
