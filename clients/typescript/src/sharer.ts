import { clearTimeout, setImmediate, setTimeout } from "./time.js";

const USUAL_REQUESTS = 2; // With this many in flight, members wait for one to end.
const MAX_WAIT = 20; // It limits that wait, so that slow requests do not hold up later members.

/** One caller's part of a request. */
export interface Member<T, R> {
  value: T;
  resolve(result: R): void;
  reject(error: unknown): void;
}

export interface Sharing<T, R> {
  /** How many requests of one lane may be in flight. */
  maxRequests: number;
  /** Returns how many of the leading members fit into one request, which is at least one. */
  fitting(waiting: Member<T, R>[]): number;
  /** Makes one request, and resolves each of its members. After `endTurn`, the request no longer counts as in flight. */
  request(members: Member<T, R>[], endTurn: () => void): Promise<void>;
}

interface Lane<T, R> {
  name: string;
  waiting: Member<T, R>[];
  inFlight: number;
  timer?: NodeJS.Timeout;
}

/**
 * Lets concurrent calls share requests, and never waits for a request to fill. The calls of one turn of the event loop
 * leave together. Only calls in the same lane share a request or wait for one.
 */
export class Sharer<T, R> {
  /** It has only the lanes that are in use. */
  readonly #lanes = new Map<string, Lane<T, R>>();

  constructor(private readonly sharing: Sharing<T, R>) {}

  share(name: string, value: T): Promise<R> {
    const lane = this.#lanes.get(name) ?? this.#open(name);
    if (lane.waiting.length === 0) setImmediate(() => this.#flush(lane, USUAL_REQUESTS));
    return new Promise((resolve, reject) => lane.waiting.push({ value, resolve, reject }));
  }

  #open(name: string): Lane<T, R> {
    const lane = { name, waiting: [], inFlight: 0 };
    this.#lanes.set(name, lane);
    return lane;
  }

  #flush(lane: Lane<T, R>, limit: number): void {
    const { waiting } = lane;
    while (waiting.length > 0 && lane.inFlight < limit) {
      void this.#request(lane, waiting.splice(0, this.sharing.fitting(waiting)));
    }
    if (waiting.length > 0) {
      lane.timer ??= setTimeout(() => this.#endWait(lane), MAX_WAIT);
    } else {
      clearTimeout(lane.timer);
      lane.timer = undefined;
    }
  }

  #endWait(lane: Lane<T, R>): void {
    lane.timer = undefined;
    this.#flush(lane, this.sharing.maxRequests);
  }

  async #request(lane: Lane<T, R>, members: Member<T, R>[]): Promise<void> {
    let hasTurn = true;
    const endTurn = () => {
      if (hasTurn) this.#endTurn(lane);
      hasTurn = false;
    };
    lane.inFlight++;
    await this.sharing.request(members, endTurn).catch((error) => {
      for (const member of members) member.reject(error);
    });
    endTurn();
  }

  #endTurn(lane: Lane<T, R>): void {
    lane.inFlight--;
    this.#flush(lane, USUAL_REQUESTS);
    if (lane.inFlight === 0) this.#lanes.delete(lane.name);
  }
}
