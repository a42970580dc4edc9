import { fitting, MAX_ITEMS } from "./batch.js";
import { httpIsInstrumented } from "./instrumentation.js";
import { type Encoded, type Sent, sizeOf } from "./message.js";
import type { Destination, Requests } from "./requests.js";
import { type Send, type Sending, SharedSend } from "./shared-send.js";
import { Sharer } from "./sharer.js";
import type { Transport } from "./transport.js";

const MAX_MESSAGE_BYTES = 16 << 10; // A larger message gains less from sharing than base64 costs.
const MAX_REQUEST_BYTES = 256 << 10;
const SAMPLED = 1;

/** Sends single messages. Concurrent sends to a queue share requests. */
export class Sender {
  readonly #sharer = new Sharer<Send, Sent>({
    maxRequests: Infinity,
    fitting: (waiting) => this.#fitting(waiting),
    request: (members, endTurn) => this.#request(members, endTurn),
  });

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
  ) {}

  send(to: Destination, message: Encoded, signal: AbortSignal | undefined): Promise<Sent> {
    const { transport, requests } = this;
    const size = sizeOf(message);
    const mayShare = to.kind === "queue" && size <= MAX_MESSAGE_BYTES && !isTraced(message);
    if (!mayShare) return transport.call(requests.send(to, message), transport.pace({ signal }));
    // Only a request whose messages all have keys may leave a silent node early.
    const lane = `${requests.queue(to.name)} ${message.keyed}`;
    return this.#sharer.share(lane, { to, message, size, signal });
  }

  #fitting(waiting: Sending[]): number {
    const sends = waiting.slice(0, MAX_ITEMS).map((member) => member.value);
    return fitting(this.transport, sends, Math.min(MAX_REQUEST_BYTES, this.transport.batchBytes.size)).length;
  }

  async #request(members: Sending[], endTurn: () => void): Promise<void> {
    const { transport, requests } = this;
    if (members.length > 1) return new SharedSend(transport, requests, members).run(endTurn);
    const [{ value, resolve }] = members;
    const pace = transport.pace({ signal: value.signal, endTurn });
    resolve(await transport.call(requests.send(value.to, value.message), pace));
  }
}

/** A request belongs to one trace. Instrumentation gives it the caller's, and the nodes add spans to a sampled one. */
function isTraced({ fields: { traceparent = "" } }: Encoded): boolean {
  const flags = Number.parseInt(traceparent.slice(-2), 16);
  return (flags & SAMPLED) !== 0 || httpIsInstrumented();
}
