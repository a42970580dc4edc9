// Failover between nodes.

import { FORGOTTEN, type SendCall, Sessions } from "./calls.js";
import type { Config } from "./config.js";
import { OutcomeUnknownError, RefusedError, UnavailableError } from "./errors.js";
import { SHORTCUT_TIMEOUT, Shortcut } from "./leader.js";
import { BatchLimit, type Exchange, isChange, LARGE_BODY, Link, type Response } from "./link.js";
import { Failure, History, type Limits, Pace } from "./retry.js";
import { afterPoll, now } from "./time.js";
import { Turns } from "./turns.js";

const READY_TIMEOUT = 1000;
const TOO_LARGE_FOR_PROXY =
  "A proxy refused the request as too large (413), so nothing changed. Raise its limit on request bodies, or send less.";

export interface Request<T> extends Exchange {
  /** Reads a 2xx response, and throws if no node would have sent it. */
  read(response: Response): T;
  /** A temporary error that the caller handles, so that it is not retried. */
  finalKind?: string;
  /** It is a send or a publish, whose call is named. */
  stores?: boolean;
  /** It is a receive, or a batch that ends leases. Its body does not make it wait behind sends. */
  ofLeases?: boolean;
}

const TICKET_HEADER = "spoolraft-ticket";

function readTicket({ body, headers }: Response): string | undefined {
  if (!Array.isArray(JSON.parse(body.toString()).features)) throw new TypeError("The features are missing.");
  return headers[TICKET_HEADER];
}

/** Reports whether a request for a ticket may succeed later. 501 means that the server does not have the method. */
function isOutage(status: number): boolean {
  return status === 0 || status === 408 || status === 429 || (status >= 500 && status !== 501);
}

/** Returns the failure of a request, or those of its items. */
function failuresIn(result: unknown): Failure[] {
  return (Array.isArray(result) ? result : [result]).filter((part) => part instanceof Failure);
}

/** Sends requests to the nodes of one cluster. */
export class Transport {
  /** It counts the bytes of payloads. */
  readonly batchBytes = new BatchLimit({ least: LARGE_BODY, first: 256 << 10, most: 4 << 20, target: 5000 });
  /** It is half the weight of the smallest batch that a proxy has refused. */
  proxyLimit = Infinity;
  /** A node has responded. */
  met = false;
  readonly #links: Record<string, Link>;
  readonly #shortcut: Shortcut;
  readonly #sessions = new Sessions();
  readonly #turns = new Turns();
  readonly #warnings = new Set<string>();
  #node: number;

  constructor(readonly config: Config) {
    this.#links = Object.fromEntries(config.nodes.map((address) => [address, new Link(address, config)]));
    this.#node = config.inOrder ? 0 : Math.floor(Math.random() * config.nodes.length);
    this.#shortcut = new Shortcut(config.preferLeader ? config.nodes : [], async (address) => {
      const response = await this.#links[address].probe(Math.min(config.timeoutMs, SHORTCUT_TIMEOUT));
      return response?.status === 200 && response.headers["spooler-leader"] === "true";
    });
  }

  close(): void {
    for (const link of Object.values(this.#links)) link.closeIdle();
  }

  /** Asks the nodes in turn, until one says that it is ready. */
  async reachesReadyNode(): Promise<boolean> {
    const read = ({ body }: Response): boolean => JSON.parse(body.toString()).ready;
    const request = { method: "GET", path: "/readyz", idempotent: true, read };
    for (const link of Object.values(this.#links)) {
      const response = await link.exchange(request, READY_TIMEOUT, this.pace({}));
      if (!(response instanceof Failure) && this.#read(request, response) === true) return true;
    }
    return false;
  }

  pace(limits: Limits): Pace {
    return new Pace(this.config, limits);
  }

  /** Makes a request, and retries it if that may help and cannot make it take effect twice. */
  call<T>(request: Request<T>, pace: Pace, history?: History): Promise<T> {
    return this.sendCall(request.stores, request.idempotent, (send) => this.complete(request, pace, send, history));
  }

  /** Makes the remaining attempts of a call. */
  async complete<T>(request: Request<T>, pace: Pace, send?: SendCall, history = new History()): Promise<T> {
    let result = await this.attempt(request, pace, send);
    while (result instanceof Failure) {
      const error = history.record(result, pace);
      if (error.kind === request.finalKind || !result.mayRetry(request.idempotent, send)) throw error;
      if (!(await pace.next(result))) {
        if (pace.aborted) error.cause = pace.limits.signal?.reason;
        throw error;
      }
      result = await this.attempt(request, pace, send);
    }
    return result;
  }

  /** Gives `run` a call, unless its requests store no messages or are never retried. */
  sendCall<T>(stores: boolean | undefined, keyed: boolean, run: (send?: SendCall) => Promise<T>): Promise<T> {
    return stores && this.config.retryForMs > 0 ? this.#sessions.call(keyed, run) : run();
  }

  /**
   * Makes one attempt, for the messages at `positions` if it is part of a call. Settlements and single
   * renewals never wait behind sends, and a long poll holds up none.
   */
  async attempt<T>(request: Request<T>, pace: Pace, send?: SendCall, positions?: number[]): Promise<T | Failure> {
    if (!request.body || request.ofLeases || request.wait) return this.#attempt(request, pace);
    if (await this.#turns.take(pace)) {
      const result = send ? this.#attemptInCall(request, pace, send, positions) : this.#attempt(request, pace);
      return result.finally(() => this.#turns.pass());
    }
    const message = "The request was not sent, because the call ended while it waited behind others. Use batches.";
    return new Failure(new UnavailableError(message, { cause: pace.limits.signal?.reason }), { final: true });
  }

  /** It leaves `idempotent` alone, so that a send without a key waits out a silence patiently. */
  async #attemptInCall<T>(request: Request<T>, pace: Pace, send: SendCall, positions?: number[]): Promise<T | Failure> {
    if (send.needsName) {
      const outage = this.#sessions.wantsTicket && (await this.#askForTicket(request, pace));
      if (outage) return outage;
      send.chooseName(this.#sessions.ticket);
    }
    // A call that an overloaded node has refused keeps its place in line.
    const waited = pace.attempts > 1 ? Math.round(now() - pace.start) : undefined;
    const headers = { ...request.headers, "Spoolraft-Waited-Ms": waited };
    const named = send.name && {
      headers: { ...headers, "Spoolraft-Call": send.header(positions) },
      query: { ...request.query, repeatable: send.reliesOnName ? "true" : undefined },
    };
    const result = await this.#attempt({ ...request, headers, ...named }, pace);
    for (const { error } of failuresIn(result)) send.note(error);
    return result;
  }

  /** Returns a failure if the node is unavailable. The request is as patient as the send that it precedes. */
  async #askForTicket({ idempotent }: Exchange, pace: Pace): Promise<Failure | undefined> {
    const headers = { Prefer: "wait-for-ticket" };
    const request = { method: "GET", path: "/v1/features", headers, idempotent, read: readTicket };
    const result = await this.#attempt(request, pace);
    const failed = result instanceof Failure;
    if (failed && isOutage(result.error.status)) return result;
    // After a refusal, the send goes ahead, because a proxy may forward only some paths.
    this.#sessions.setTicket(failed ? undefined : result);
    return undefined;
  }

  async #attempt<T>(request: Request<T>, pace: Pace): Promise<T | Failure> {
    // The node may have closed idle connections while the event loop was blocked.
    if (!request.idempotent) await afterPoll();
    if (pace.end <= now()) {
      const cause = pace.limits.signal?.reason;
      return new Failure(new UnavailableError("The call was aborted before this request was sent.", { cause }), {
        final: true,
      });
    }
    const node = this.#node;
    const current = this.config.nodes[node % this.config.nodes.length];
    const suitsShortcut = request.method === "POST" && !request.wait;
    let address = current;
    let timeout = pace.timeout;
    if (pace.attempts === 1 && suitsShortcut) {
      const retriable = request.idempotent && pace.lastStart > pace.start + 2 * SHORTCUT_TIMEOUT;
      address = this.#shortcut.address(retriable) ?? current;
      pace.shortcut = address !== current;
      if (pace.shortcut && retriable) timeout = Math.min(timeout, SHORTCUT_TIMEOUT);
    }

    const response = await this.#links[address].exchange(request, timeout, pace);
    const result = response instanceof Failure ? response : this.#read(request, response);
    // A node without a leader responds to a batch with 200, and fails each item.
    if (failuresIn(result).some((failure) => failure.tryElsewhere)) {
      this.#shortcut.failed(address);
      if (address === current && this.#node === node) this.#node++; // Concurrent failures move on only once.
    }
    const ticket = response instanceof Failure ? undefined : response.headers[TICKET_HEADER];
    if (result instanceof Failure && result.error.kind === FORGOTTEN) this.#sessions.replaceTicket(ticket);
    else if (ticket) this.#sessions.setTicket(ticket);
    if (result instanceof Failure) {
      this.met ||= result.error.status !== 0 && !result.error.foreign;
      result.receipt = request.query?.repeatable !== undefined;
    } else {
      this.met = true;
      const { headers } = response as Response;
      if (suitsShortcut) this.#shortcut.note(address, headers["spooler-leader"]);
      this.#warnOnce(headers["spooler-warning"]);
    }
    return result;
  }

  #warnOnce(warning: string | undefined): void {
    if (!warning || this.#warnings.has(warning)) return;
    this.#warnings.add(warning);
    process.emitWarning(warning, "SpoolraftWarning");
  }

  #read<T>(request: Request<T>, response: Response): T | Failure {
    const { status, headers, body } = response;
    const change = isChange(request);
    const retryAfterMs = Math.max(Number(headers["retry-after-ms"]) || 1000 * Number(headers["retry-after"]) || 0, 0);
    if (status === 413 && !body.includes('"payload_too_large"')) {
      return new Failure(new RefusedError(TOO_LARGE_FOR_PROXY, { status }));
    }
    try {
      if (status >= 200 && status <= 299) return request.read(response);
      // Gateways send 503 too, but without Retry-After.
      if (status >= 400 && (status !== 503 || retryAfterMs)) {
        return Failure.of(status, JSON.parse(body.toString()), retryAfterMs, change);
      }
    } catch {
      // No node sent this response.
    }
    // A proxy's page says nothing about what a node did. Only its rate limit applies before it forwards.
    const Outcome = status === 429 ? RefusedError : change ? OutcomeUnknownError : UnavailableError;
    const wrongAddress = !this.met && status < 500 && status !== 408 && status !== 429;
    const text = JSON.stringify(body.toString("utf8", 0, 200).replace(/\s+/g, " "));
    const advice = wrongAddress ? " Check the API address." : "";
    const message = `The response (${status}) did not come from spoolraft. Response body: ${text}.${advice}`;
    return new Failure(new Outcome(message, { status, retryAfterMs, foreign: true }), { final: wrongAddress });
  }
}
