// Names the calls that store messages, so that the cluster recognizes their retries. It follows the rules in
// docs/reference/http-calls.md.

import { randomUUID } from "node:crypto";
import { OutcomeUnknownError, type SpoolraftError } from "./errors.js";
import { now, stopwatch } from "./time.js";

export const FORGOTTEN = "call_forgotten";
// Keeps a client from asking before every send if a proxy blocks the request for a ticket.
const TICKET_PAUSE = 250;
// With an older ticket, other clients may have pushed the table of calls so far that a retry would not be recognized.
const TICKET_LIFE = 1000;

/** Makes one call at a time. The cluster remembers only its latest. */
class Session {
  readonly name = randomUUID();
  number = 0;
}

/** Holds what a client needs to name its calls. */
export class Sessions {
  ticket: string | undefined;
  #age = () => Infinity;
  #notBefore = -Infinity;
  readonly #free: Session[] = [];

  get wantsTicket(): boolean {
    const isFresh = this.ticket !== undefined && this.#age() < TICKET_LIFE;
    return !isFresh && now() >= this.#notBefore;
  }

  /** Records the ticket that a node has issued. If it has none, the earlier one stays in use. */
  setTicket(ticket: string | undefined): void {
    if (ticket) {
      this.ticket = ticket;
      this.#age = stopwatch();
    } else {
      this.#notBefore = now() + TICKET_PAUSE;
    }
  }

  /** It is like `setTicket`, after the cluster has refused the earlier ticket. */
  replaceTicket(ticket: string | undefined): void {
    this.ticket = undefined;
    this.setTicket(ticket);
  }

  async call<T>(keyed: boolean, run: (call: SendCall) => Promise<T>): Promise<T> {
    const call = new SendCall(this.#free, keyed);
    try {
      return await run(call);
    } finally {
      call.end();
    }
  }
}

/**
 * A send, a publish or one part of a batch of them. All attempts have the same name. The first unknown outcome fixes
 * that name, or its absence. Until then, a name that the cluster refuses is replaced. Afterwards, only a call whose
 * messages all have keys can go on without it.
 */
export class SendCall {
  name = "";
  #inDoubt = false;
  /** The position of a single message in the call that has this name. */
  #position = 0;
  /** It is taken with the name, so that a call which waits for its turn holds none. */
  #session: Session | undefined;

  constructor(
    private readonly free: Session[],
    /** Every message has a key. */
    private readonly keyed: boolean,
  ) {}

  get needsName(): boolean {
    return !this.name && !this.#inDoubt;
  }

  /** The node must refuse the next attempt if a proxy has removed its name. */
  get reliesOnName(): boolean {
    return this.#inDoubt && !this.keyed;
  }

  chooseName(ticket: string | undefined): void {
    if (!ticket) return;
    this.#session = this.free.pop() ?? new Session();
    this.#session.number++;
    this.#position = 0;
    this.name = `ticket=${ticket}; id=${randomUUID()}; session=${this.#session.name}; number=${this.#session.number}`;
  }

  /**
   * Continues for one message of a shared request, which was refused with `error`. The session of that request is never
   * used again, because its next call would replace the record on which this one relies.
   */
  takeOver(shared: SendCall, position: number, error: SpoolraftError): void {
    shared.#session = undefined;
    this.name = shared.name;
    this.#position = position;
    this.note(error);
  }

  /** Names a request with the messages at these ascending positions of the call. */
  header(positions: readonly number[] = [this.#position]): string {
    if (positions.every((position, i) => position === i)) return this.name;
    const firsts = positions.filter((position, i) => positions[i - 1] !== position - 1);
    const lasts = positions.filter((position, i) => positions[i + 1] !== position + 1);
    return `${this.name}; items=${firsts.map((first, i) => (first === lasts[i] ? first : `${first}-${lasts[i]}`))}`;
  }

  /** Reports whether an attempt failed only because of its name, and the next can do without that name. */
  mayRestart(error: SpoolraftError): boolean {
    return error.kind === FORGOTTEN && !this.reliesOnName;
  }

  /** Records the failure of an attempt, or of one of its messages. */
  note(error: SpoolraftError): void {
    this.#inDoubt ||= error instanceof OutcomeUnknownError;
    if (!this.mayRestart(error)) return;
    this.name = "";
    this.#session = undefined; // A copy of this process may be using it.
  }

  end(): void {
    if (this.#session) this.free.push(this.#session);
  }
}
