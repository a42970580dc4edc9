import { fitting, MAX_ITEMS } from "./batch.js";
import { httpIsInstrumented } from "./instrumentation.js";
import { SharedCall, type Writing } from "./shared-call.js";
import { Sharer } from "./sharer.js";
import type { Transport } from "./transport.js";
import type { Write } from "./writes.js";

const MAX_REQUEST_BYTES = 256 << 10;

/** Makes single writes. Concurrent ones of a lane share requests. */
export class Writer {
  readonly #sharer = new Sharer<Write, unknown>({
    maxRequests: Infinity,
    fitting: (waiting) => this.#fitting(waiting),
    request: (members, endTurn) => this.#request(members, endTurn),
  });

  constructor(private readonly transport: Transport) {}

  /** Instrumentation gives a request its caller's trace, so each write then needs its own. */
  make<T>(write: Write<T>): Promise<T> {
    const { transport } = this;
    const { lane, signal } = write;
    if (lane === undefined || httpIsInstrumented()) return transport.call(write.request(), transport.pace({ signal }));
    return this.#sharer.share(lane, write) as Promise<T>;
  }

  #fitting(waiting: Writing[]): number {
    const writes = waiting.slice(0, MAX_ITEMS).map((member) => member.value);
    return fitting(this.transport, writes, Math.min(MAX_REQUEST_BYTES, this.transport.batchBytes.size)).length;
  }

  async #request(members: Writing[], endTurn: () => void): Promise<void> {
    const { transport } = this;
    if (members.length > 1) return new SharedCall(transport, members).run(endTurn);
    const [{ value: write, resolve }] = members;
    resolve(await transport.call(write.request(), transport.pace({ signal: write.signal, endTurn })));
  }
}
