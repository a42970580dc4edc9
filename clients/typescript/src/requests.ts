// The requests of the HTTP API, and how to read their responses.

import assert from "node:assert";
import type { Outcomes, Success } from "./batch.js";
import {
  ACCEPT,
  CONTENT_TYPE,
  decodeDeliveries,
  decodeOutcomes,
  encodeAckAndSends,
  encodeSends,
  encodeSettlements,
} from "./binary.js";
import { checkText } from "./check.js";
import { Inspected, type Received } from "./delivery.js";
import type { Fields, Head, Response } from "./link.js";
import { type Encoded, encodeKey, type Sent } from "./message.js";
import type { MessageState, Trail } from "./resources.js";
import { type ErrorBody, Failure } from "./retry.js";
import type { StatusItem, WaitItem } from "./status.js";
import { now, wholeSeconds } from "./time.js";
import type { Request } from "./transport.js";

export const LONGEST_LEASE = 365 * 24 * 3600_000;
const MAX_REASON_BYTES = 256;

export interface Destination {
  kind: "queue" | "topic";
  name: string;
}

export interface Settle {
  lease: string;
  op: "ack" | "nack" | "release" | "postpone" | "fail" | "discard" | "progress";
  delayMs?: number;
  reason?: string;
  /** The result of an ack, or the progress. */
  output?: Uint8Array;
}

/** How many of its messages must end before a wait gets its response. */
export type Until = "any" | "all";

/** What a receive or a renewal asks of its leases. */
export interface Terms {
  leaseMs?: number;
  /** A suspect's last attempt does not count, until a renewal leaves this out. */
  guard?: boolean;
}

export interface Poll extends Terms {
  queue: string;
  key: string;
  count: number;
  /** How many more messages it accepts, of those that a crash cannot fail. */
  ahead?: number;
  waitMs: number;
  /** It asks for leases that end soon unless they are renewed. */
  brief?: boolean;
  perGroup?: number;
  /** They are stored first, in the same commit. */
  acks?: Settle[];
}

/** The response to a receive. */
export interface Grant {
  items: Received[];
  /** The batch that has the items. */
  body: Buffer;
  /** The acks of its request are stored. */
  settled: boolean;
  /** When the lease of each item ends. */
  deadlines: number[];
  /** How long the download took. */
  took: number;
  /** The queue has its own retry backoff. */
  queueBackoff: boolean;
  /** For how long its only item, a last attempt, may hold up other jobs in order to run alone. */
  aloneMs: number;
  /** It is absent if the queue keeps no results. */
  maxResultBytes?: number;
}

function segment(what: string, name: string): string {
  checkText(`The name of the ${what}`, name);
  return encodeURIComponent(name).replaceAll("%3A", ":");
}

/** Returns a request whose response is a JSON object with the given field. */
export function resource<T>(method: string, path: string, field: keyof T, body?: object | string): Request<T> {
  const read = (response: Response): T => {
    const value = JSON.parse(response.body.toString());
    assert(field in value, "A field is missing.");
    return value;
  };
  return { method, path, idempotent: true, read, ...(body !== undefined && json(body)) };
}

/** Returns a query parameter that is left out if it is false. */
export function flag(value: boolean | undefined): "true" | undefined {
  return value ? "true" : undefined;
}

export function expectStatus(status: number): (response: Response) => undefined {
  return (response) => void assert.equal(response.status, status);
}

/** Asks the cluster to put released messages back where they were, instead of behind the backlog. */
export function inPlace<T>(request: Request<T>): Request<T> {
  return preferring(request, { "keep-place": true });
}

/** Builds the requests for one spool. */
export class Requests {
  readonly spool: string;

  constructor(spool: string) {
    this.spool = `/v1/spools/${segment("spool", spool)}`;
  }

  queue(name: string): string {
    return `${this.spool}/queues/${segment("queue", name)}`;
  }

  queueLosses(queue: string, settings: object): Request<string[]> {
    const read = (response: Response): string[] => {
      const { update } = JSON.parse(response.body.toString());
      assert(Array.isArray(update), "The losses are missing.");
      return update;
    };
    const path = `${this.queue(queue)}/losses`;
    return { method: "POST", path, idempotent: true, readOnly: true, read, ...json(settings) };
  }

  topic(name: string): string {
    return `${this.spool}/topics/${segment("topic", name)}`;
  }

  subscription(topic: string, queue: string): string {
    return `${this.topic(topic)}/subscriptions/${segment("queue", queue)}`;
  }

  schedule(name: string): string {
    return `${this.spool}/schedules/${segment("schedule", name)}`;
  }

  find(id: string | undefined, dedupKey: string | undefined, handles?: boolean): Request<Trail> {
    const { dedupString, dedupHash } = encodeKey(dedupKey);
    const headers = { "Spooler-Dedup-String": dedupString, "Spooler-Dedup-Hash": dedupHash };
    return {
      ...resource<Trail>("GET", `${this.spool}/trail`, "items"),
      query: { id, handle: flag(handles) },
      headers,
    };
  }

  wait(items: WaitItem[], until: Until, waitMs: number): Request<(StatusItem | Failure)[]> {
    const read = (response: Response) => readOutcomes<StatusItem>(response, items.length, false);
    const request = post(`${this.spool}/wait`, read, { until, waitSeconds: wholeSeconds(waitMs) });
    return { ...request, ...json({ items }), readOnly: true, wait: waitMs };
  }

  cancel(id: string): Request<StatusItem> {
    return { ...resource<StatusItem>("POST", `${this.spool}/cancel`, "state"), query: { id } };
  }

  discardByHandle(handle: string): Request<undefined> {
    return this.#withHandle("discard", handle, expectStatus(204));
  }

  runNow(handle: string): Request<undefined> {
    return this.#withHandle("run-now", handle, expectStatus(204));
  }

  inspection<T>(handle: string): Request<Inspected<T>> {
    return { ...this.#withHandle("inspect", handle, readInspected<T>), readOnly: true };
  }

  #withHandle<T>(route: string, handle: string, read: Request<T>["read"]): Request<T> {
    if (typeof handle !== "string") {
      throw new TypeError(`The handle must be a string, but is ${typeof handle}. Get one with handles: true.`);
    }
    return { ...post(`${this.spool}/${route}`, read), headers: { "Spooler-Handle": handle } };
  }

  #sendPath({ kind, name }: Destination): string {
    return kind === "queue" ? `${this.queue(name)}/send` : `${this.topic(name)}/publish`;
  }

  send(to: Destination, { body, keyed, attributesHeader, fields }: Encoded): Request<Sent> {
    const headers = {
      "Content-Type": "application/octet-stream",
      "Spooler-Dedup-String": fields.dedupString,
      "Spooler-Dedup-Hash": fields.dedupHash,
      "Spooler-Delay-Seconds": fields.delaySeconds,
      "Spooler-Deliver-At": fields.deliverAt,
      "Spooler-Priority": fields.priority,
      "Spooler-Attributes": attributesHeader,
      "Spooler-Group": fields.group,
      "Spooler-Tenant": fields.tenant,
      traceparent: fields.traceparent,
      "Message-Traceparent": fields.traceparent, // HTTP instrumentation replaces the standard header.
    };
    const read = (response: Response) => readSent(response, keyed);
    return { ...post(this.#sendPath(to), read), headers, body, idempotent: keyed, stores: true };
  }

  ackAndSend(lease: string, to: Destination, message: Encoded): Request<Sent> {
    const { headers, body, read } = this.send(to, message);
    return {
      ...post(`${this.spool}/ack-and-send`, read, { repeatable: "true" }),
      headers: { ...headers, "Spooler-Lease": lease, ...targetHeader(to) },
      body,
    };
  }

  sendBatch(to: Destination, messages: Encoded[]): Request<Outcomes> {
    return {
      ...post(`${this.#sendPath(to)}-batch`, (response) => readBinaryOutcomes(response, messages.length, false)),
      headers: { "Content-Type": CONTENT_TYPE },
      body: encodeSends(messages),
      idempotent: messages.every((message) => message.keyed),
    };
  }

  ackAndSendBatch(leases: string[], to: Destination, messages: Encoded[]): Request<Outcomes> {
    const read = (response: Response) => readBinaryOutcomes(response, messages.length, true);
    return {
      ...post(`${this.spool}/ack-and-send-batch`, read, { repeatable: "true" }),
      headers: { "Content-Type": CONTENT_TYPE, ...targetHeader(to) },
      body: encodeAckAndSends(leases, messages),
      ofLeases: true,
    };
  }

  /** Always receives a batch, because headers cannot carry large attributes. */
  receive(poll: Poll): Request<Grant> {
    const { queue, key, count, ahead, waitMs, leaseMs, perGroup, acks } = poll;
    const settlements = acks && this.settleBatch(acks);
    const query = {
      max: count,
      waitSeconds: wholeSeconds(waitMs),
      perGroup: perGroup === 1 ? undefined : perGroup,
      leaseSeconds: wholeSeconds(leaseMs),
      receiveKey: key,
    };
    const request = {
      ...post(`${this.queue(queue)}/recv-batch`, readGrant, query),
      headers: { Accept: ACCEPT, "Spoolraft-Ahead": ahead || undefined, ...settlements?.headers },
      body: settlements?.body,
      ofLeases: true,
      wait: 1000 * (query.waitSeconds ?? 0),
      finalKind: "rate_limited",
    };
    return preferring(request, { "wait-for-rate-limit": true, ...leasePreferences(poll) });
  }

  /** Repeats a receive without waiting, and without its payloads. */
  leasesOf(poll: Poll): Request<Grant> {
    const query = { max: 1, waitSeconds: 0, receiveKey: poll.key, leasesOnly: "true" };
    const request = {
      ...post(`${this.queue(poll.queue)}/recv-batch`, readGrant, query),
      headers: { Accept: ACCEPT },
      finalKind: "rate_limited",
    };
    return preferring(request, leasePreferences(poll));
  }

  settle({ lease, op, delayMs, reason, output }: Settle): Request<undefined> {
    if (output) return this.#storeOutput(lease, op, output);
    return {
      ...post(`${this.spool}/${op}`, expectStatus(204), { repeatable: "true" }),
      headers: {
        "Spooler-Lease": lease,
        "Spooler-Delay-Seconds": wholeSeconds(delayMs),
        "Spooler-Reason": reason ? encodeURIComponent(truncate(reason)) : undefined,
      },
    };
  }

  #storeOutput(lease: string, op: Settle["op"], output: Uint8Array): Request<undefined> {
    const request =
      op === "ack"
        ? post(`${this.spool}/ack-with-result`, expectStatus(204), { repeatable: "true" })
        : post(`${this.spool}/progress`, expectStatus(204));
    const headers = { "Content-Type": "application/octet-stream", "Spooler-Lease": lease };
    return { ...request, headers, body: Buffer.from(output), ofLeases: true };
  }

  /** It is binary, because a result of the largest size would not fit into a request as base64. */
  #settleWithOutputs(settles: Settle[]): Request<Outcomes> {
    const read = (response: Response) => readBinaryOutcomes(response, settles.length, true);
    return {
      ...post(`${this.spool}/settle-batch`, read, { repeatable: "true" }),
      headers: { "Content-Type": CONTENT_TYPE },
      body: encodeSettlements(settles.map((each) => (each.reason ? { ...each, reason: truncate(each.reason) } : each))),
      ofLeases: true,
    };
  }

  readonly settleBatch = (settles: Settle[]): Request<Outcomes> => {
    if (settles.some(({ output }) => output)) return this.#settleWithOutputs(settles);
    const items = settles.map(({ lease, op, delayMs, reason }) => ({
      lease,
      op,
      delaySeconds: wholeSeconds(delayMs),
      reason: reason ? truncate(reason) : undefined,
    }));
    const read = (response: Response) => readOutcomes(response, items.length, true);
    return { ...post(`${this.spool}/settle-batch`, read, { repeatable: "true" }), ...json({ items }), ofLeases: true };
  };

  /** The result is the lease's new deadline. */
  renew(lease: string, leaseMs: number | undefined): Request<number> {
    const read = (response: Response) => {
      assert.equal(response.status, 204);
      return leaseDeadline(response, response.headers["spooler-lease-expires-at"]);
    };
    return {
      ...post(`${this.spool}/renew`, read, { leaseSeconds: wholeSeconds(leaseMs) }),
      headers: { "Spooler-Lease": lease },
    };
  }

  /** Each success has a `deadline`. A single lease takes the single route, by which proxies and metrics know it. */
  renewals(leases: string[], { leaseMs, guard }: Terms): Request<Outcomes> {
    const request = leases.length === 1 ? this.#renewItem(leases[0], leaseMs) : this.#renewBatch(leases, leaseMs);
    return preferring(request, leasePreferences({ guard }));
  }

  #renewItem(lease: string, leaseMs: number | undefined): Request<Outcomes> {
    const renew = this.renew(lease, leaseMs);
    return { ...renew, read: (response) => [{ status: response.status, deadline: renew.read(response) }] };
  }

  #renewBatch(leases: string[], leaseMs: number | undefined): Request<Outcomes> {
    return {
      ...post(`${this.spool}/settle-batch`, (response) => readRenewals(response, leases.length)),
      ...json({ items: leases.map((lease) => ({ lease, op: "renew", leaseSeconds: wholeSeconds(leaseMs) })) }),
    };
  }
}

type Preferences = Record<string, boolean | undefined>;

function leasePreferences({ brief, guard }: Pick<Poll, "brief" | "guard">): Preferences {
  return { "brief-lease": brief, "guard-last-attempt": guard };
}

export function preferring<T>(request: Request<T>, preferences: Preferences): Request<T> {
  const wanted = Object.keys(preferences).filter((name) => preferences[name]);
  return { ...request, headers: { ...request.headers, Prefer: wanted.join(", ") || undefined } };
}

function targetHeader({ kind, name }: Destination): Fields {
  return { [kind === "queue" ? "Spooler-Queue" : "Spooler-Topic"]: segment(kind, name) };
}

function post<T>(path: string, read: Request<T>["read"], query?: Fields): Request<T> {
  return { method: "POST", path, read, query, idempotent: true };
}

function json(value: object | string): { headers: Fields; body: Buffer } {
  return {
    headers: { "Content-Type": "application/json" },
    body: Buffer.from(typeof value === "string" ? value : JSON.stringify(value)),
  };
}

/** Keeps what the server would, as valid Unicode, so that no error text can make a settlement invalid. */
function truncate(reason: string): string {
  const bytes = Buffer.alloc(MAX_REASON_BYTES);
  return bytes.toString("utf8", 0, bytes.write(reason));
}

function readSent({ status, headers }: Response, keyed: boolean): Sent {
  const { "spooler-message-id": id, "spooler-copies": copies, "spoolraft-result-token": resultToken } = headers;
  assert(id, "The id is missing.");
  const duplicate = keyed && status === 200;
  return { id, duplicate, ...(copies && { copies: Number(copies) }), ...(resultToken && { resultToken }) };
}

function readInspected<T>({ headers, body }: Response): Inspected<T> {
  const { "spooler-message-id": id, "spooler-reason": reason, "spooler-moved-from": movedFrom } = headers;
  assert(id, "The id is missing.");
  return new Inspected({
    id,
    lease: "",
    retries: Number(headers["spooler-message-retries"]),
    body,
    createdAtMs: Date.parse(headers["spooler-message-created-at"] ?? ""),
    attributes: JSON.parse(headers["spooler-attributes"] ?? "{}"),
    group: headers["spooler-group"],
    tenant: headers["spooler-tenant"],
    topic: headers["spooler-topic"],
    publishId: headers["spooler-publish-id"],
    reason: reason && decodeURIComponent(reason),
    movedFrom: movedFrom && JSON.parse(movedFrom),
    traceparent: headers.traceparent,
    stableId: headers["spooler-stable-id"],
    firstId: headers["spooler-first-id"],
    firstCreatedAtMs: Date.parse(headers["spooler-first-created-at"] ?? ""),
    priority: Number(headers["spooler-priority"] ?? 0),
    state: headers["spooler-message-state"] as MessageState,
    visibleAt: headers["spooler-message-visible-at"],
    attributesOmitted: "spooler-attributes-omitted" in headers,
  });
}

function readOutcomes<T = Success>(response: Response, count: number, receipt: boolean): (T | Failure)[] {
  const items: (T & Success & ErrorBody & { retryAfterSeconds?: number })[] = JSON.parse(
    response.body.toString(),
  ).items;
  assert.equal(items.length, count);
  return items.map((item) => {
    if (item.status >= 200 && item.status < 300) return item;
    return failedItem(item.status, item, receipt);
  });
}

function readBinaryOutcomes({ body }: Response, count: number, receipt: boolean): Outcomes {
  const outcomes = decodeOutcomes(body);
  assert.equal(outcomes.length, count);
  return outcomes.map((outcome) => (outcome.error ? failedItem(outcome.status, outcome.error, receipt) : outcome));
}

function failedItem(status: number, error: ErrorBody & { retryAfterSeconds?: number }, receipt: boolean): Failure {
  return Object.assign(Failure.of(status, error, 1000 * (error.retryAfterSeconds ?? 0), true), { receipt });
}

/** The remaining time is that of the first lease with an end. The others differ from it as their ends do. */
function readRenewals(response: Response, count: number): Outcomes {
  const outcomes: ((Success & { leaseExpiresAt?: string }) | Failure)[] = readOutcomes(response, count, false);
  let firstEnd: number | undefined;
  return outcomes.map((outcome) => {
    if (outcome instanceof Failure) return outcome;
    const { status, leaseExpiresAt } = outcome;
    if (!leaseExpiresAt) return { status, deadline: Infinity };
    const end = Date.parse(leaseExpiresAt);
    firstEnd ??= end;
    return { status, deadline: leaseDeadline(response, leaseExpiresAt) + (end - firstEnd) };
  });
}

function readGrant(response: Response): Grant {
  const took = now() - response.began;
  const { status, body } = response;
  const items = status === 204 ? [] : decodeDeliveries(body);
  const deadline = response.began + leaseRemaining(response);
  const deadlines = items.map((item) => (item.leaseExpires ? deadline : Infinity));
  const settled = response.headers["spoolraft-settled"] === "true";
  const queueBackoff = response.headers["spooler-retry-backoff"] === "true";
  const aloneMs = Number(response.headers["spoolraft-alone-ms"] ?? 0);
  const maxResultBytes = Number(response.headers["spoolraft-max-result-bytes"]) || undefined;
  return { items, body, settled, deadlines, took, queueBackoff, aloneMs, maxResultBytes };
}

/** Uses only the server's clock, because the client's may differ. */
function leaseDeadline(head: Head, expiresAt: string | undefined): number {
  return expiresAt ? head.began + leaseRemaining(head) : Infinity;
}

/** The header is absent if the lease never expires. */
export function leaseRemaining({ headers }: Head): number {
  return Number(headers["spooler-lease-remaining-ms"] ?? Infinity);
}
