// How far a message is, or how it ended.

import { checkText } from "./check.js";
import { PermanentError, SpoolraftError } from "./errors.js";
import { encodeKey } from "./message.js";
import type { StatusFields } from "./resources.js";

/** Names a message by its id, stable id or result token, by what its send returned, or by its deduplication key. */
export type MessageRef = string | { id: string; resultToken?: string } | { queue: string; dedupKey: string };

/** A reference as an item of a wait. */
export type WaitItem = { id: string } | { queue: string; dedupString?: string; dedupHash?: string };

export type State = "waiting" | "running" | "succeeded" | "failed" | "cancelled" | "expired" | "replaced" | "gone";

/** An item of the response to a wait. */
export interface StatusItem extends StatusFields {
  state: State;
  lastId?: string;
  resultToken?: string;
  result?: string;
  resultBase64?: string;
  progress?: string;
  progressBase64?: string;
  /** The response had no room for its result or progress. */
  omitted?: boolean;
}

const ID = /^(\d+-\d+|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/i;
const RESULT_TOKEN_SORT = 3; // The first byte of a token says what it is for.

/** Reports whether a text is an id, a stable id or a result token, and thus no handle. */
export function namesMessage(text: string): boolean {
  return ID.test(text) || Buffer.from(text, "base64url")[0] === RESULT_TOKEN_SORT;
}

export function itemOf(ref: MessageRef): WaitItem {
  const isKeyed = typeof ref === "object" && ref !== null && "dedupKey" in ref;
  if (!isKeyed) return { id: idOf(ref) };
  checkText("queue", ref.queue);
  checkText("dedupKey", ref.dedupKey);
  return { queue: ref.queue, ...encodeKey(ref.dedupKey) };
}

export function idOf(ref: Exclude<MessageRef, { dedupKey: string }>): string {
  const id = typeof ref === "string" ? ref : (ref?.resultToken ?? ref?.id);
  checkText("The id of the message", id);
  return id;
}

/** A result or a report of progress. */
export class Output<T = unknown> {
  constructor(readonly bytes: Buffer) {}

  /** The bytes, decoded as UTF-8. */
  get text(): string {
    return this.bytes.toString();
  }

  /** The bytes, parsed as JSON but not validated. Reading it throws a PermanentError if they are not JSON. */
  get data(): T {
    try {
      return JSON.parse(this.text);
    } catch {
      // The parser's error quotes the text, which must not reach logs.
      throw new PermanentError("The result or progress is not JSON. Read it as text or bytes.");
    }
  }
}

function outputOf<T>(text: string | undefined, base64: string | undefined): Output<T> | undefined {
  if (text !== undefined) return new Output(Buffer.from(text));
  return base64 === undefined ? undefined : new Output(Buffer.from(base64, "base64"));
}

function dateOf(time: string | undefined): Date | undefined {
  return time ? new Date(time) : undefined;
}

/** Describes the last stage of a message, whose result is a T. */
export class Status<T = unknown> {
  readonly id: string;
  /** The id of the last stage, if it differs. */
  readonly lastId?: string;
  readonly state: State;
  readonly queue?: string;
  readonly tenant?: string;
  readonly attempts: number;
  readonly createdAt?: Date;
  readonly startedAt?: Date;
  readonly finishedAt?: Date;
  /** When the status and the result are removed. */
  readonly expiresAt?: Date;
  readonly failedBy?: string;
  /** Why the last attempt failed. */
  readonly reason?: string;
  /** The id of its dead letter, of its replacement, or of the publish with which it was acked. */
  readonly nextId?: string;
  /** Names the latest stage of a message that has not ended. */
  readonly resultToken?: string;
  /** The last report, until the message is acked. */
  readonly progress?: Output;
  readonly #result: Output<T> | undefined;

  /** @internal */
  constructor(item: StatusItem) {
    this.id = item.id;
    this.lastId = item.lastId;
    this.state = item.state;
    this.queue = item.queue;
    this.tenant = item.tenant;
    this.attempts = item.attempts ?? 0;
    this.createdAt = dateOf(item.createdAt);
    this.startedAt = dateOf(item.startedAt);
    this.finishedAt = dateOf(item.finishedAt);
    this.expiresAt = dateOf(item.expiresAt);
    this.failedBy = item.failedBy;
    this.reason = item.reason;
    this.nextId = item.nextId;
    this.resultToken = item.resultToken;
    this.progress = outputOf(item.progress, item.progressBase64);
    this.#result = outputOf(item.result, item.resultBase64);
  }

  /** The result, parsed as JSON, or undefined if the ack had none. It throws unless the message has succeeded. */
  get data(): T {
    return this.#resultOfSuccess?.data as T;
  }

  /** The result as UTF-8, which is empty if the ack had none. It throws unless the message has succeeded. */
  get text(): string {
    return this.bytes.toString();
  }

  /** The result, which is empty if the ack had none. It throws unless the message has succeeded. */
  get bytes(): Buffer {
    return this.#resultOfSuccess?.bytes ?? Buffer.alloc(0);
  }

  get #resultOfSuccess(): Output<T> | undefined {
    if (this.state !== "succeeded") throw new UnsuccessfulError(this);
    return this.#result;
  }
}

const WHAT_HAPPENED: Partial<Record<State, string>> = {
  waiting: "is still waiting",
  running: "is still running",
  cancelled: "was cancelled",
  replaced: "was replaced by a later message of its group",
  gone: "has ended, but nothing is kept: it was purged, its queue was deleted, or the retention of results is over",
};

/** A message has no result, because it has not succeeded. */
export class UnsuccessfulError extends Error {
  override readonly name = "UnsuccessfulError";

  constructor(readonly status: Status) {
    const { id, state, reason } = status;
    const why = state === "failed" ? `: ${reason}` : `. Its last attempt failed: ${reason}`;
    super(`Message ${id} ${WHAT_HAPPENED[state] ?? state}${reason ? why : "."}`);
  }
}

/** A wait was aborted by its signal, whose reason is the cause. The message was left alone. */
export class UnfinishedError extends SpoolraftError {
  override readonly name = "UnfinishedError";

  /** `ref` resumes the wait. After `waitAll`, it names the first message that had not ended. */
  constructor(
    readonly ref: MessageRef,
    id: string | undefined,
    cause: unknown,
  ) {
    const message = `The wait for ${id ? `message ${id}` : "a message"} was aborted, and the message was left alone.`;
    super(`${message} To resume, pass this error's ref to wait.`, { cause });
  }
}
