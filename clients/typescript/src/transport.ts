// Failover between nodes, and fallbacks for older clusters.

import type { Config } from "./config.js";
import { hasKind, OutcomeUnknownError, RefusedError, UnavailableError } from "./errors.js";
import { SHORTCUT_TIMEOUT, Shortcut } from "./leader.js";
import { BatchLimit, CONNECT_TIMEOUT, type Exchange, isChange, LARGE_BODY, Link, type Response } from "./link.js";
import { Failure, History, type Limits, Pace } from "./retry.js";
import { afterPoll, now } from "./time.js";
import { Turns } from "./turns.js";

const LEGACY_FOR = 5000; // Fallbacks are used for this long before the client checks for an upgrade.
const READY_TIMEOUT = 1000;
const TOO_LARGE_FOR_PROXY =
  "A proxy refused the request as too large (413), so nothing changed. Raise its limit on request bodies, or send less.";

export interface Request<T> extends Exchange {
  /** Reads a 2xx response, and throws if no node would have sent it. `legacy` means that the fallback was used. */
  read(response: Response, legacy: boolean): T;
  /** Returns the fields that replace those which older clusters reject. */
  fallback?: () => Partial<Exchange>;
  /** A temporary error that the caller handles, so that it is not retried. */
  finalKind?: string;
}

/** Sends requests to the nodes of one cluster. */
export class Transport {
  /** It counts the bytes of payloads, which base64 enlarges by a third. */
  readonly batchBytes = new BatchLimit({ least: LARGE_BODY, first: 256 << 10, most: 4 << 20, target: 5000 });
  /** It is half the weight of the smallest batch that a proxy has refused. */
  proxyLimit = Infinity;
  /** A node has responded. */
  met = false;
  readonly #links: Record<string, Link>;
  readonly #shortcut: Shortcut;
  readonly #turns = new Turns();
  readonly #warnings = new Set<string>();
  #node: number;
  #upgradeCheckAt = Infinity;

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
      if (!(response instanceof Failure) && this.#read(request, response, false) === true) return true;
    }
    return false;
  }

  /** Whether the cluster has rejected a feature that has a fallback, and has not been upgraded since. */
  get legacy(): boolean {
    return this.#upgradeCheckAt < Infinity;
  }

  markLegacy(): void {
    this.#upgradeCheckAt = now() + LEGACY_FOR;
  }

  pace(limits: Limits): Pace {
    return new Pace(this.config, limits);
  }

  /** Makes a request, and retries it if that may help and cannot make it take effect twice. */
  async call<T>(request: Request<T>, pace: Pace, history = new History()): Promise<T> {
    for (;;) {
      const result = await this.attempt(request, pace);
      if (!(result instanceof Failure)) return result;
      const error = history.record(result, pace);
      if (error.kind === request.finalKind || !result.mayRetry(request.idempotent)) throw error;
      if (await pace.next(result)) continue;
      if (pace.limits.signal?.aborted) error.cause = pace.limits.signal.reason;
      throw error;
    }
  }

  /** Makes one attempt. Receives, single settlements and renewals have no body, so they never wait behind sends. */
  async attempt<T>(request: Request<T>, pace: Pace): Promise<T | Failure> {
    if (!request.body) return this.#attemptBestForm(request, pace);
    if (await this.#turns.take(pace)) return this.#attemptBestForm(request, pace).finally(() => this.#turns.pass());
    const message = "The request was not sent, because the call ended while it waited behind others. Use batches.";
    return new Failure(new UnavailableError(message, { cause: pace.limits.signal?.reason }), { final: true });
  }

  /** Uses the best form of a request that the cluster supports. */
  async #attemptBestForm<T>(request: Request<T>, pace: Pace): Promise<T | Failure> {
    if (!request.fallback) return this.#attempt(request, pace, pace.timeout);
    if (now() >= this.#upgradeCheckAt) await this.#checkUpgrade(pace);
    const known = this.legacy;
    if (!known) {
      const result = await this.#attempt(request, pace, pace.timeout);
      if (!(result instanceof Failure && isUnsupported(result))) return result;
    }
    // Giving up on a long poll without a receive key can strand a lease, so it gets the full timeout.
    const timeout = request.wait ? this.config.timeoutMs : pace.timeout;
    const result = await this.#attempt({ ...request, ...request.fallback() }, pace, timeout, true);
    // Only a success proves that the cluster is older, because a caller's mistake is rejected in the same way.
    if (!known && !(result instanceof Failure)) this.markLegacy();
    return result;
  }

  /** Asks for the features, because a half-upgraded cluster can take seconds to reject one that is tried. */
  async #checkUpgrade(pace: Pace): Promise<void> {
    this.markLegacy();
    const read = ({ body }: Response): boolean => JSON.parse(body.toString()).features.includes("delivery");
    const request = { method: "GET", path: "/v1/features", idempotent: true, read };
    const upgraded = await this.#attempt(request, pace, Math.min(pace.timeout, CONNECT_TIMEOUT));
    if (upgraded === true) this.#upgradeCheckAt = Infinity;
  }

  async #attempt<T>(request: Request<T>, pace: Pace, timeout: number, legacy = false): Promise<T | Failure> {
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
    if (pace.attempts === 1 && suitsShortcut) {
      const retriable = request.idempotent && pace.lastStart > pace.start + 2 * SHORTCUT_TIMEOUT;
      address = this.#shortcut.address(retriable) ?? current;
      pace.shortcut = address !== current;
      if (pace.shortcut && retriable) timeout = Math.min(timeout, SHORTCUT_TIMEOUT);
    }

    const response = await this.#links[address].exchange(request, timeout, pace);
    const result = response instanceof Failure ? response : this.#read(request, response, legacy);
    // A node without a leader responds to a batch with 200, and fails each item.
    const parts: unknown[] = Array.isArray(result) ? result : [result];
    if (parts.some((part) => part instanceof Failure && part.tryElsewhere)) {
      this.#shortcut.failed(address);
      if (address === current && this.#node === node) this.#node++; // Concurrent failures move on only once.
    }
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

  #read<T>(request: Request<T>, response: Response, legacy: boolean): T | Failure {
    const { status, headers, body } = response;
    const change = isChange(request);
    const retryAfterMs = Math.max(Number(headers["retry-after-ms"]) || 1000 * Number(headers["retry-after"]) || 0, 0);
    if (status === 413 && !body.includes('"payload_too_large"')) {
      return new Failure(new RefusedError(TOO_LARGE_FOR_PROXY, { status }));
    }
    try {
      if (status >= 200 && status <= 299) return request.read(response, legacy);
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

function isUnsupported({ error }: Failure): boolean {
  return hasKind(error, "upgrade_pending", "unknown_header") || (error.status === 400 && !error.kind && !error.foreign);
}
