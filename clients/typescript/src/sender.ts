import { Aborts } from "./aborts.js";
import { fitting, MAX_ITEMS, noteTooLarge, outcomeAt } from "./batch.js";
import type { SendCall } from "./calls.js";
import { RefusedError } from "./errors.js";
import { httpIsInstrumented } from "./instrumentation.js";
import { type Encoded, type Sent, sentAs, sizeOf } from "./message.js";
import type { Destination, Requests } from "./requests.js";
import { Failure, type Pace } from "./retry.js";
import { type Member, Sharer } from "./sharer.js";
import type { Transport } from "./transport.js";

const MAX_MESSAGE_BYTES = 16 << 10; // A larger message gains less from sharing than base64 costs.
const MAX_REQUEST_BYTES = 256 << 10;
const SAMPLED = 1;

interface Send {
  to: Destination;
  message: Encoded;
  size: number;
  pace: Pace;
  call?: SendCall;
}

/** It is undefined if the send has yet to make an attempt that counts. */
type FirstResult = Sent | Failure | undefined;
type Sending = Member<Send, FirstResult>;

/** Sends single messages. The first attempts of concurrent sends to a queue share requests, and retries go alone. */
export class Sender {
  readonly #sharer = new Sharer<Send, FirstResult>({
    maxRequests: Infinity,
    fitting: (waiting) => this.#fitting(waiting),
    request: (members) => this.#request(members),
  });

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
  ) {}

  send(to: Destination, message: Encoded, signal: AbortSignal | undefined): Promise<Sent> {
    const { transport, requests } = this;
    const pace = transport.pace({ signal });
    const size = sizeOf(message);
    const mayShare = to.kind === "queue" && size <= MAX_MESSAGE_BYTES && !isTraced(message);
    if (!mayShare) return transport.call(requests.send(to, message), pace);
    // Only a request whose messages all have keys may leave a silent node early.
    const lane = `${requests.queue(to.name)} ${message.keyed}`;
    return transport.sendCall(true, message.keyed, async (call) => {
      const first = await this.#sharer.share(lane, { to, message, size, pace, call });
      const stored = first !== undefined && !(first instanceof Failure);
      return stored ? first : transport.complete(requests.send(to, message), pace, { send: call, failure: first });
    });
  }

  #fitting(waiting: Sending[]): number {
    const sends = waiting.slice(0, MAX_ITEMS).map((member) => member.value);
    return fitting(this.transport, sends, Math.min(MAX_REQUEST_BYTES, this.transport.batchBytes.size)).length;
  }

  async #request(members: Sending[]): Promise<void> {
    const live: Sending[] = [];
    for (const member of members) {
      if (member.value.pace.aborted) member.resolve(undefined);
      else live.push(member);
    }
    if (live.length === 1) await this.#attemptAlone(live[0]);
    else if (live.length > 1) await this.#attemptTogether(live);
  }

  async #attemptAlone({ value: { to, message, pace, call }, resolve }: Sending): Promise<void> {
    resolve(await this.transport.attempt(this.requests.send(to, message), pace, call));
  }

  #attemptTogether(members: Sending[]): Promise<void> {
    const { transport, requests } = this;
    const sends = members.map((member) => member.value);
    const messages = sends.map((send) => send.message);
    const aborts = new Aborts(members);
    const request = { ...requests.sendBatch(sends[0].to, messages), onLeave: aborts.noteLeft };
    return transport.sendCall(true, request.idempotent, async (shared) => {
      const pace = transport.pace(aborts.limits);
      const outcomes = await transport.attempt(request, pace, shared).finally(aborts.close);
      const { calledOff } = aborts;
      if (outcomes instanceof Failure && outcomes.tooLargeForProxy) noteTooLarge(transport, sends);
      for (const [position, { value, resolve }] of members.entries()) {
        const outcome = outcomeAt(outcomes, position);
        if (outcome instanceof Failure) {
          if (shared) value.call?.takeOver(shared, position, outcome.error);
          value.pace.shortcut = pace.shortcut;
          resolve(calledOff || mayBeAnothersFault(outcome) ? undefined : outcome);
        } else {
          resolve(sentAs(value.message, outcome));
        }
      }
    });
  }
}

/** A request belongs to one trace. Instrumentation gives it the caller's, and the nodes add spans to a sampled one. */
function isTraced({ fields: { traceparent = "" } }: Encoded): boolean {
  const flags = Number.parseInt(traceparent.slice(-2), 16);
  return (flags & SAMPLED) !== 0 || httpIsInstrumented();
}

/** Reports whether another message or the form of a batch may have caused a refusal. */
function mayBeAnothersFault({ error, retryable }: Failure): boolean {
  return error instanceof RefusedError && !retryable && (!error.kind || error.kind === "predecessor_failed");
}
